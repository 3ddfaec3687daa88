# Pools and peers with every default, and no advertisement.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - {name: routed, addresses: [192.168.32.0/24]}
  bgpPeers:
    - {name: left, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}
    - {name: right, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.4}
