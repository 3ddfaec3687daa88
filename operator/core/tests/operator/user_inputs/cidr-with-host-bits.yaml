# The pool has the whole network, and gives out addresses from the one that was typed.
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: [192.168.33.200/28]
---
apiVersion: v1
kind: Service
metadata:
  name: hostbits
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
