# Both Services wait before the pool serves them. The one that names the first address gets it.
---
apiVersion: v1
kind: Service
metadata:
  name: a-app
  namespace: shop
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
---
apiVersion: v1
kind: Service
metadata:
  name: b-ingress
  namespace: shop
  annotations: {metallb.io/loadBalancerIPs: 192.168.33.200}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
---
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - name: production
      addresses: [192.168.33.200-192.168.33.239]
