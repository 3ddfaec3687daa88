# The Service gets its external IP, as Envoy Gateway expects.
---
apiVersion: v1
kind: Service
metadata:
  name: ext-only
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
  externalIPs: [192.168.33.231]
