# One entry lists two ranges.
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: ["192.168.33.240-192.168.33.245,192.168.33.248-192.168.33.250"]
