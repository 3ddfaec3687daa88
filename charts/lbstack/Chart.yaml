apiVersion: v2
name: lbstack
description: A GitOps-native load balancer for bare-metal Kubernetes
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.32.0-0"
keywords: [load-balancer, bare-metal, bgp, arp, gitops]
dependencies:
  - {name: all-crds, version: 1.0.0, condition: allCRDs}
annotations:
  # The default of image.repository, which must survive `image: null`. `make release` writes the registry here.
  lbstack.dev/image: lbstack
