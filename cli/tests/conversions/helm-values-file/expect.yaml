pools: {routed: [198.51.100.0/28], old: [192.0.2.64/28]}
l2: [old]
bgp: [routed]
peers: [{address: 192.0.2.1, bfd: {receiveInterval: 100}, unset: [password]}]
stack:
  loadBalancerClass: example.com/metal
  speakers:
    logLevel: trace
    controlPlane: false
    nodeSelector: {example.com/edge: "true"}
    annotations: {example.com/team: net}
must_warn: [extraEnvVars]
must_not_warn: [hidden-word]
