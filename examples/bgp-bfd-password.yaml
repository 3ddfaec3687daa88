# IPv4 and IPv6 routes over one session to each router, with a TCP MD5 password. With BFD, the routers drop a dead node after
# 0.9 s instead of the hold time of 9 s. The routers' side: routers/frr.conf or routers/bird.conf, with the password line.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  profile: Recommended
  pools:
    - name: routed
      addresses: [192.168.32.0/24, "fd00:32::/112"]
  bfdProfiles:
    - name: fast
      receiveInterval: 300
      transmitInterval: 300
      detectMultiplier: 3
  bgpPeers:
    - name: firewall-1
      myASN: 64500
      peerASN: 64501
      peerAddress: 192.168.33.2
      dualStackAddressFamily: true
      bfdProfile: fast
      passwordSecret: {name: bgp-password}
    - name: firewall-2
      myASN: 64500
      peerASN: 64501
      peerAddress: 192.168.33.4
      dualStackAddressFamily: true
      bfdProfile: fast
      passwordSecret: {name: bgp-password}
  bgpAdvertisements:
    - name: routed
---
# Encrypt this Secret, for example with SOPS, before you commit it.
apiVersion: v1
kind: Secret
metadata:
  name: bgp-password
  namespace: lbstack-system
type: kubernetes.io/basic-auth
stringData:
  password: change-me
