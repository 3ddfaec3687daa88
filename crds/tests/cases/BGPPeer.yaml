- name: the shortest peer is accepted
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254}
  becomes: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: every field but those that exclude each other is accepted
  spec:
    myASN: 4294967295
    peerASN: 64501
    localASN: 64499
    peerAddress: "2001:db8::fe"
    sourceAddress: "2001:db8::1"
    peerPort: 50179
    holdTime: 90s
    keepaliveTime: 30s
    connectTime: 1m5s
    routerID: 192.0.2.1
    nodeSelectors: [{matchLabels: {rack: r1}}]
    passwordSecret: {name: tor, namespace: lbstack-system}
    bfdProfile: fast
    bfdMultiHop: true
    bfdStrictMode: true
    enableGracefulRestart: true
    ebgpMultiHop: true
    vrf: red
    dualStackAddressFamily: true
    disableMP: false
    ttlSecurity: 2
    optional: true
- name: an unnumbered peer of whatever external AS number is accepted
  spec: {myASN: 64500, dynamicASN: external, interface: eth1, password: secret, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: a hold time of 0 is accepted
  form: Inline
  spec: {holdTime: 0s, keepaliveTime: 0s}
- name: a hold time of a plain 0 is accepted
  form: Inline
  spec: {holdTime: "0"}
- name: a peer of a stack may get the rest from values
  form: Inline
  spec: {peerAddress: 192.0.2.254}
- name: an own AS number of 0 is refused
  spec: {myASN: 0, peerASN: 64501, peerAddress: 192.0.2.254}
  refused: {field: myASN, message: should be greater than or equal to 1}
- name: an AS number of the peer of 0 is refused
  spec: {myASN: 64500, peerASN: 0, peerAddress: 192.0.2.254}
  refused: {field: peerASN, message: should be greater than or equal to 1}
- name: an AS number of five octets is refused
  spec: {myASN: 4294967296, peerASN: 64501, peerAddress: 192.0.2.254}
  refused: {field: myASN, message: should be less than or equal to}
- name: a local AS number of 0 is refused
  spec: {myASN: 64500, peerASN: 64501, localASN: 0, peerAddress: 192.0.2.254}
  refused: {field: localASN, message: should be greater than or equal to 1}
- name: a peer without an own AS number is refused
  form: Direct
  spec: {peerASN: 64501, peerAddress: 192.0.2.254}
  refused: {field: myASN, message: Required value}
- name: a peer without its AS number is refused
  form: Direct
  spec: {myASN: 64500, peerAddress: 192.0.2.254}
  refused: {field: "", message: one of peerASN and dynamicASN is required}
- name: a peer without address and interface is refused
  form: Direct
  spec: {myASN: 64500, peerASN: 64501}
  refused: {field: "", message: "one of peerAddress, interface and defaultGateway is required"}
- name: an AS number beside a dynamic one is refused
  spec: {myASN: 64500, peerASN: 64501, dynamicASN: external, peerAddress: 192.0.2.254}
  refused: {field: dynamicASN, message: "excludes peerASN: remove one of the two"}
- name: an unknown kind of dynamic AS number is refused
  spec: {myASN: 64500, dynamicASN: any, peerAddress: 192.0.2.254}
  refused: {field: dynamicASN, message: "supported values: \"internal\", \"external\""}
- name: an interface beside an address is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, interface: eth0}
  refused: {field: interface, message: "excludes peerAddress: remove one of the two"}
- name: a peer address that is a name is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: tor-a.example.com}
  refused: {field: peerAddress, message: must be an IPv4 or IPv6 address}
- name: a malformed source address is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, sourceAddress: 192.0.2}
  refused: {field: sourceAddress, message: must be an IPv4 or IPv6 address}
- name: a source address of the other family is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, sourceAddress: "2001:db8::1"}
  refused: {field: sourceAddress, message: must have the same address family as peerAddress}
- name: port 0 is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, peerPort: 0}
  refused: {field: peerPort, message: should be greater than or equal to 1}
- name: port 65536 is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, peerPort: 65536}
  refused: {field: peerPort, message: should be less than or equal to 65535}
- name: a hold time without a unit is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, holdTime: "90"}
  refused: {field: holdTime, message: "must be a duration, such as 90s"}
- name: a hold time of 2 seconds is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, holdTime: 2s}
  refused: {field: holdTime, message: must be 0s (no keepalives) or 3s to 65535s}
- name: a hold time that does not fit its field is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, holdTime: 19h}
  refused: {field: holdTime, message: 3s to 65535s}
- name: a keepalive time above the hold time is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, holdTime: 30s, keepaliveTime: 31s}
  refused: {field: keepaliveTime, message: must not be longer than holdTime}
- name: a connect time in fractions of a second is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, connectTime: 1500ms}
  refused: {field: connectTime, message: "must be whole seconds, 1s to 65535s"}
- name: a connect time of 0 is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, connectTime: 0s}
  refused: {field: connectTime, message: must be whole seconds}
- name: a router ID that is an IPv6 address is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, routerID: "2001:db8::1"}
  refused: {field: routerID, message: "written like an IPv4 address"}
- name: a router ID of 0.0.0.0 is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, routerID: 0.0.0.0}
  refused: {field: routerID, message: must be a BGP identifier}
- name: a password beside a Secret is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, password: a, passwordSecret: {name: tor}}
  refused: {field: passwordSecret, message: "excludes password: remove one of the two"}
- name: multihop to an internal peer is refused
  spec: {myASN: 64500, peerASN: 64500, peerAddress: 192.0.2.254, ebgpMultiHop: true}
  refused: {field: ebgpMultiHop, message: is for external peers}
- name: a node selector twice does no harm
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, nodeSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}
  becomes: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, peerPort: 179, disableMP: false, dualStackAddressFamily: false, nodeSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}
- name: graceful restart can be switched on later
  form: Direct
  was: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, enableGracefulRestart: false}
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, enableGracefulRestart: true, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: other fields of a peer with graceful restart can be changed
  form: Direct
  was: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, enableGracefulRestart: true}
  spec: {myASN: 64500, peerASN: 64502, peerAddress: 192.0.2.254, enableGracefulRestart: true, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: a link-local address with an interface is accepted
  spec: {myASN: 64500, peerASN: 64501, peerAddress: "fe80::1", interface: eth0, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: a link-local address with a zone is accepted
  spec: {myASN: 64500, peerASN: 64501, peerAddress: "fe80::1%eth0", peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: a link-local address without an interface is refused
  form: Direct
  spec: {myASN: 64500, peerASN: 64501, peerAddress: "fe80::1"}
  refused: {field: "", message: a link-local peerAddress needs its interface}
- name: a zone beside an interface is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: "fe80::1%eth0", interface: eth1}
  refused: {field: interface, message: has no % suffix}
- name: a zone on a global address is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: "2001:db8::1%eth0"}
  refused: {field: peerAddress, message: or a link-local one with its interface}
- name: the default gateway is accepted as the peer
  spec: {myASN: 64500, dynamicASN: external, defaultGateway: IPv4, peerPort: 179, dualStackAddressFamily: false, disableMP: false}
- name: the default gateway beside an address is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, defaultGateway: IPv4}
  refused: {field: defaultGateway, message: excludes peerAddress and interface}
- name: a default gateway of an unknown family is refused
  spec: {myASN: 64500, peerASN: 64501, defaultGateway: ipv4}
  refused: {field: defaultGateway, message: "supported values: \"IPv4\", \"IPv6\""}
- name: TTL security of 0 hops is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, ttlSecurity: 0}
  refused: {field: ttlSecurity, message: should be greater than or equal to 1}
- name: TTL security of 255 hops is refused
  spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254, ttlSecurity: 255}
  refused: {field: ttlSecurity, message: should be less than or equal to 254}
