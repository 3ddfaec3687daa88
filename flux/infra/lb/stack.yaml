apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  profile: Recommended
  pools:
    - name: lan
      # Addresses of your nodes' segment that nothing else uses and that DHCP does not hand out.
      addresses: [192.0.2.240/28]
