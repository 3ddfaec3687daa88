# The CIDR keeps its meaning, and the pool's condition states the real range.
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
