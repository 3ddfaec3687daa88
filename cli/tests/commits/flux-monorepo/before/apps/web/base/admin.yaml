apiVersion: v1
kind: Service
metadata: {name: admin}
spec:
  type: LoadBalancer
  loadBalancerIP: 192.0.2.242
  ports: [{name: https, port: 443}]
