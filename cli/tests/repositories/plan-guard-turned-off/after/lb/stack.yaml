apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  rollout: Staged
  pools:
    - name: main
      addresses: [192.0.2.240-192.0.2.250]
