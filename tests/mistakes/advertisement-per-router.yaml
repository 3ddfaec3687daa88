# Each router has its own clients and its own advertisement. A typo can turn the name of one peer into the other's.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  onRemoval: Renumber
  pools:
    - {name: routed, addresses: [192.168.32.0/24]}
  bgpPeers:
    - {name: router0, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}
    - {name: router1, myASN: 64500, peerASN: 64502, peerAddress: 192.168.33.4}
  bgpAdvertisements:
    - name: inside
      peers: [router0]
      serviceSelectors: [{matchLabels: {tier: public}}]
    - name: outside
      ipAddressPools: [routed]
      peers: [router1]
      nodeSelectors: [{matchLabels: {rack: rack0}}]
      serviceSelectors: [{matchLabels: {tier: public}}]
