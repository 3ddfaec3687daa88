# Sets the selectors, references and policies that no example sets, so that they get typos too.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  onRemoval: Release
  loadBalancerClass: example.com/edge
  pools:
    - {name: office, addresses: [192.0.2.240/28]}
    - {name: routed, addresses: [192.168.32.0/24]}
  l2Advertisements:
    - name: office
      ipAddressPools: [office]
      interfaces: [eth0]
      nodeSelectors: [{matchLabels: {rack: rack0}}]
      serviceSelectors: [{matchLabels: {tier: public}}]
  bgpPeers:
    - {name: fabric, myASN: 64500, peerASN: 64501, interface: eth0}
  bgpAdvertisements:
    - name: routed
      ipAddressPools: [office, routed]
      peers: [fabric]
      communities: [customers]
      serviceSelectors: [{matchExpressions: [{key: tier, operator: In, values: [public]}]}]
  communities:
    - {name: customers, value: "64500:10"}
    - {name: unused, value: "64500:20"}
