# The space is ignored.
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: ["192.168.33.240/28 "]
