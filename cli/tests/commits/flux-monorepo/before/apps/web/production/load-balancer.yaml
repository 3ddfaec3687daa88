apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {type: LoadBalancer, loadBalancerIP: 192.0.2.240}
