pools:
  edge: [198.51.100.1-198.51.100.254]
l2: []
bgp: [edge]
peers:
  - {address: 10.62.0.1, myASN: 4200000620, peerASN: 64620, passwordSecret: bgp-password-64620, holdTime: 120s, ebgpMultiHop: true}
routes:
  - {pool: edge, aggregationLength: 32, communities: ["65535:65282"], unset: [localPref]}
  - {pool: edge, aggregationLength: 24, communities: ["64620:700"]}
must_warn: [localpref, core-whole]
