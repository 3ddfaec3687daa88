# The refusal names the node.
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: [192.168.33.21/32]
---
apiVersion: v1
kind: Service
metadata:
  name: own
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
