pools:
  everything: [192.168.88.1-192.168.89.254]
pool_fields:
  everything: {interfacePatterns: ["^enp[0-9]+s0$"], unset: [interfaces]}
l2: [everything]
bgp: [everything]
peers:
  - address: 192.168.88.1
    myASN: 64888
    peerASN: 64887
    holdTime: 12s
    keepaliveTime: 4s
    enableGracefulRestart: true
    nodeSelectors: [{matchLabels: {node-role.kubernetes.io/control-plane: ""}}]
routes:
  - {pool: everything, aggregationLength: 32, communities: ["64888:3000", "large:64888:1:7"]}
must_warn: [192.168.88.1, lbipam.cilium.io/ips, "^enp[0-9]+s0$"]
stack: {speakers: {ignoreExcludeLabel: true}}
