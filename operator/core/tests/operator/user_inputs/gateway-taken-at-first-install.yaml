# The Service predates lbstack, and the pool contains the gateway. The Service gets another address.
---
apiVersion: v1
kind: Service
metadata:
  name: early
  namespace: shop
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
      addresses: [192.168.33.0/24]
