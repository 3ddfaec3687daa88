apiVersion: v1
kind: Service
metadata:
  name: smtp
  namespace: mail
  annotations: {lbstack.dev/loadBalancerIPs: "${SMTP_IP:=198.51.100.5}"}
spec:
  type: LoadBalancer
  ports: [{name: smtp, port: 25}]
