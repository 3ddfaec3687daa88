apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: flux-system}
data:
  GATEWAY: 192.0.2.1
  IMAP_CIDR: 198.51.100.2/28
