# A Warning names the key and the right one.
---
apiVersion: v1
kind: Service
metadata:
  name: singular
  namespace: shop
  annotations: {metallb.universe.tf/loadBalancerIP: 192.168.33.232}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
