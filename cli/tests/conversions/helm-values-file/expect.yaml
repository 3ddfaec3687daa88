pools: {routed: [198.51.100.0/28], old: [192.0.2.64/28], typo: [192.0.2.96/28]}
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
must_warn: ["did you mean password?", extraEnvVars, "auto-asign: false", 'protocol: "l2"', bgp-advertisements]
must_not_warn: [hidden-word]
