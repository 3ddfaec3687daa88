# Each Service gets the address that kube-vip's or Cilium's annotation names.
---
apiVersion: v1
kind: Service
metadata:
  name: kubevip
  namespace: shop
  annotations: {kube-vip.io/loadbalancerIPs: 192.168.33.234}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
---
apiVersion: v1
kind: Service
metadata:
  name: cilium
  namespace: shop
  annotations: {lbipam.cilium.io/ips: 192.168.33.235}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 9898}]
