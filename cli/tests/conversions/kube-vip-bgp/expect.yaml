pools:
  _global: [10.93.0.248-10.93.0.254, "2001:db8:93::10/126"]
  _billing: [10.93.1.16/29]
pool_fields:
  _billing: {namespaces: [billing]}
l2: []
bgp: [_global, _billing]
peers:
  - {address: 10.92.0.2, myASN: 64993, peerASN: 64990, unset: [password, ebgpMultiHop]}
  - {address: 10.92.8.2, myASN: 64993, peerASN: 64991, passwordSecret: bgp-password-64991, ebgpMultiHop: true}
  - {address: "2001:db8:92::2", myASN: 64993, peerASN: 64990, unset: [password, ebgpMultiHop]}
stack: {apiServer: {addresses: [10.93.9.9]}}
must_warn: [cp_enable, range-staging, allow-share, search-order]
