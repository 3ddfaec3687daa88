apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: live-
resources: [../base]
patches: [{path: load-balancer.yaml}]
configMapGenerator: [{name: addresses, envs: [addresses.env]}]
replacements:
  - source: {kind: ConfigMap, name: addresses, fieldPath: data.SHOP}
    targets: [{select: {kind: Service, name: shop}, fieldPaths: [spec.loadBalancerIP]}]
