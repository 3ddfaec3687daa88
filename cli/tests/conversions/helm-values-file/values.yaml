loadBalancerClass: example.com/metal
speaker:
  logLevel: all
  tolerateMaster: false
  nodeSelector: {example.com/edge: true}
  podAnnotations: {example.com/team: net}
  extraEnvVars:
    - {name: BGP_PASSWORD, value: hidden-word-1}
configInline: |
  bfd-profiles:
  - {name: Fast_BFD, receive-interval: 100, echo-mode: false}
  peers:
  - {peer-address: 192.0.2.1, peer-asn: 64501, my-asn: 64500, bfd-profile: Fast_BFD, password: hidden-word-2}
  address-pools:
  - {name: routed, protocol: bgp, addresses: [198.51.100.0/28]}
  - {name: old, protocol: layer2, addresses: [192.0.2.64/28]}
