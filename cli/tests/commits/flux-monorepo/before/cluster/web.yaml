apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: web, namespace: flux-system}
spec:
  interval: 10m
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./apps/web/production
  targetNamespace: web
  components: [../public]
  patches:
    - target: {kind: Service, name: admin}
      patch: |
        - {op: replace, path: /spec/loadBalancerIP, value: 192.0.2.243}
