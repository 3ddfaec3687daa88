# A Service's own external IP does not block its request.
---
apiVersion: v1
kind: Service
metadata:
  name: gw
  namespace: shop
  annotations: {metallb.io/loadBalancerIPs: 192.168.33.230}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
  externalIPs: [192.168.33.230]
