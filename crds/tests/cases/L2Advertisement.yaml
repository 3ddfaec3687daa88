- name: an advertisement of all pools is accepted
  spec: {}
- name: every field is accepted
  spec:
    ipAddressPools: [production]
    ipAddressPoolSelectors: [{matchLabels: {zone: a}}]
    nodeSelectors: [{matchLabels: {kubernetes.io/hostname: node-a}}, {matchExpressions: [{key: rack, operator: Exists}]}]
    interfaces: [eth0, bond0.12]
    interfacePatterns: ["^enp.*"]
    gateways: [192.0.2.1, "fe80::1"]
    serviceSelectors: [{matchLabels: {tier: front}}]
    preferredNodeSelectors: [{weight: 100, preference: {matchLabels: {rack: r1}}}]
- name: a pool twice is refused
  spec: {ipAddressPools: [production, production]}
  refused: {field: "ipAddressPools[1]", message: Duplicate value}
- name: a pool selector twice does no harm
  spec: {ipAddressPoolSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}
- name: a node selector twice does no harm
  spec: {nodeSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}
- name: a Service selector twice does no harm
  spec: {serviceSelectors: [{}, {}]}
- name: a weight of 0 is refused
  spec: {preferredNodeSelectors: [{weight: 0, preference: {}}]}
  refused: {field: "preferredNodeSelectors[0].weight", message: should be greater than or equal to 1}
- name: a weight of 101 is refused
  spec: {preferredNodeSelectors: [{weight: 101, preference: {}}]}
  refused: {field: "preferredNodeSelectors[0].weight", message: should be less than or equal to 100}
- name: a preference without a selector is refused
  spec: {preferredNodeSelectors: [{weight: 1}]}
  refused: {field: "preferredNodeSelectors[0].preference", message: Required value}
- name: an operator that no selector knows is refused
  spec: {nodeSelectors: [{matchExpressions: [{key: rack, operator: Like, values: [r1]}]}]}
  refused: {field: "nodeSelectors[0].matchExpressions[0].operator", message: "supported values"}
- name: a gateway with a prefix length is refused
  spec: {gateways: [192.0.2.1/24]}
  refused: {field: "gateways[0]", message: must be an IPv4 or IPv6 address}
- name: two gateways of one family are refused
  spec: {gateways: [192.0.2.1, 192.0.2.2]}
  refused: {field: gateways, message: at most one IPv4 and one IPv6 gateway}
- name: a malformed interface pattern is refused
  spec: {interfacePatterns: ["^enp[0-9"]}
  refused: {field: "interfacePatterns[0]", message: must be a regular expression}
