# Node a has this address on eth0, but its Node object does not list it. The refusal names the node.
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: [10.252.252.21/32]
---
apiVersion: v1
kind: Service
metadata:
  name: second
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
