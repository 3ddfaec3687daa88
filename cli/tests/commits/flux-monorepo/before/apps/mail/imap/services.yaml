apiVersion: v1
kind: Service
metadata: {name: imap}
spec:
  type: LoadBalancer
  loadBalancerIP: ${IMAP_CIDR%/*}
  ports: [{name: imap, port: 993}]
---
apiVersion: v1
kind: Service
metadata: {name: pop}
spec:
  type: LoadBalancer
  loadBalancerIP: ${IMAP_CIDR%/*}
  ports: [{name: pop, port: 995}]
