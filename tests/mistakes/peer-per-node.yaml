# Each node has its own peer for the same router, as `sourceAddress` needs.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - {name: routed, addresses: [192.168.32.0/24]}
  bgpPeers:
    - name: from-node0
      myASN: 64500
      peerASN: 64501
      peerAddress: 192.168.33.2
      sourceAddress: 192.168.33.10
      password: change-me
      nodeSelectors: [{matchLabels: {kubernetes.io/hostname: node0}}]
    - name: from-node1
      myASN: 64500
      peerASN: 64501
      peerAddress: 192.168.33.2
      sourceAddress: 192.168.33.11
      password: change-me
      nodeSelectors: [{matchLabels: {kubernetes.io/hostname: node1}}]
    - name: from-node2
      myASN: 64500
      peerASN: 64501
      peerAddress: 192.168.33.2
      sourceAddress: 192.168.33.12
      password: change-me
      nodeSelectors: [{matchLabels: {kubernetes.io/hostname: node2}}]
  bgpAdvertisements:
    - name: routed
