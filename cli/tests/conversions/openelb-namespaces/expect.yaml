pools: {main: [198.51.100.0/28], team: [192.0.2.32/28], named: [198.51.100.99]}
pool_fields:
  team: {namespaces: [team], namespaceSelectors: [{matchLabels: {owner: team}}], interfaces: [eth0], unset: [autoAssign]}
  named: {autoAssign: false}
l2: [team]
bgp: [main, named]
peers:
  - {address: 192.0.2.1, myASN: 64511, nodeSelectors: [{matchLabels: {openelb.kubesphere.io/rack: a}}]}
  - address: 192.0.2.1
    myASN: 64500
    peerPort: 1179
    ebgpMultiHop: true
    passwordSecret: bgp-password-64501
    nodeSelectors: [{matchExpressions: [{key: openelb.kubesphere.io/rack, operator: NotIn, values: [a]}]}]
must_warn: [adminDown, passiveMode, "allowOwnAs: 2", VRRP, eip.openelb.kubesphere.io/v1alpha2]
must_not_warn: [hidden-word]
