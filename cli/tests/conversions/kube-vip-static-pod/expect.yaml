vars: {"ASN:=64500": "64500", "ROUTER:=192.0.2.2": 192.0.2.2}
pools: {requested: [198.51.100.53, 198.51.100.80]}
pool_fields: {requested: {autoAssign: false}}
l2: []
bgp: [requested]
peers:
  - {address: 192.0.2.1, myASN: 64500, peerASN: 64501, holdTime: 15s, passwordSecret: bgp-password-64501, unset: [routerID]}
  - address: 192.0.2.2
    peerASN: 64502
    peerPort: 1179
    passwordSecret: bgp-password-64502
    bfd: {receiveInterval: 100, transmitInterval: 200, detectMultiplier: 4}
  - {interface: eth1, dynamicASN: external}
must_warn: [bgp_routerid, kube-vip.io/egress, lbstack.dev/loadBalancerIPs]
must_not_warn: [hidden-word]
