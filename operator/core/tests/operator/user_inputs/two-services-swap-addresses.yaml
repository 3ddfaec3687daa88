# Each Service holds the other's address before this is applied. They swap.
---
apiVersion: v1
kind: Service
metadata:
  name: one
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
  loadBalancerIP: 192.168.33.229
---
apiVersion: v1
kind: Service
metadata:
  name: two
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
  loadBalancerIP: 192.168.33.228
