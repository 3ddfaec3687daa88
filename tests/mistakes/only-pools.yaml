# The smallest stack, with every default.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - {name: lan, addresses: [192.0.2.240/28]}
    - {name: dmz, addresses: [198.51.100.16/28]}
