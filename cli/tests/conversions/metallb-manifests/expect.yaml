pools: {shop: [198.51.100.0/28], quiet: [198.51.100.16/30]}
pool_fields:
  shop: {namespaces: [shop], priority: 5, serviceSelectors: [{matchLabels: {tier: public}}]}
l2: []
bgp: [shop]
peers:
  - {interface: eth1, dynamicASN: external, localASN: 64510, connectTime: 5s, passwordSecret: bgp-password}
  - {address: 192.0.2.2, passwordSecret: bgp-password-64500, unset: [password, ebgpMultiHop]}
routes: [{pool: shop, peers: [eth1]}]
stack:
  loadBalancerClass: example.com/metal
  speakers: {ignoreExcludeLabel: true, excludeInterfaces: [^wg.*], nodeSelector: {kubernetes.io/os: linux}}
must_warn: [ml-wan-config, bgpextras, gone, retired, L2Advertisement stale, to-nobody, 198.51.100.8/29, FRRConfiguration mine]
must_not_warn: [hidden-word, ^docker]
