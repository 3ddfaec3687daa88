apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack}
spec:
  onRemoval: Release
  valuesFrom: [{name: pools}]
  pools:
    - name: web
      addresses: ["${GATEWAY%.*}.240-${GATEWAY%.*}.250"]
  l2Advertisements:
    - name: lan
      serviceSelectors: [{matchExpressions: [{key: exposed, operator: Exists}]}]
