apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  chart: {spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system}}}
  values:
    replicas: 1
    serviceType: LoadBalancer
    service: {loadBalancerIP: 192.0.2.241}
    containerPorts: {http: 8080, https: 8443}
    ports:
      http: {port: 80, target: http, expose: true}
      https: {port: 443, target: 8443, expose: true}
