# The ServiceLB of k3s left the Nodes' addresses in the status. They are replaced.
---
apiVersion: v1
kind: Service
metadata:
  name: pinned
  namespace: shop
  annotations: {metallb.io/loadBalancerIPs: 192.168.33.225}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
