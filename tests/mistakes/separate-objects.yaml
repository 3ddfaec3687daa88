# Each kind as a separate object, beside a stack with every default.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - {name: lan, addresses: [192.0.2.240/28]}
---
apiVersion: lbstack.dev/v1alpha1
kind: IPAddressPool
metadata: {name: routed, namespace: lbstack-system}
spec: {addresses: [192.168.32.0/24]}
---
apiVersion: lbstack.dev/v1alpha1
kind: L2Advertisement
metadata: {name: lan, namespace: lbstack-system}
spec: {ipAddressPools: [lan], interfaces: [eth0, eth1]}
---
apiVersion: lbstack.dev/v1alpha1
kind: BGPAdvertisement
metadata: {name: routed, namespace: lbstack-system}
spec: {ipAddressPools: [routed], communities: [internal]}
---
apiVersion: lbstack.dev/v1alpha1
kind: Community
metadata: {name: aliases, namespace: lbstack-system}
spec: {communities: [{name: internal, value: '64500:1'}]}
---
apiVersion: lbstack.dev/v1alpha1
kind: BFDProfile
metadata: {name: fast, namespace: lbstack-system}
spec: {detectMultiplier: 3}
---
apiVersion: lbstack.dev/v1alpha1
kind: BGPPeer
metadata: {name: left, namespace: lbstack-system}
spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2, bfdProfile: fast}
---
apiVersion: lbstack.dev/v1alpha1
kind: BGPPeer
metadata: {name: right, namespace: lbstack-system}
spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.4}
