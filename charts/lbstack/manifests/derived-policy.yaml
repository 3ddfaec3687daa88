# The operator writes an object for each entry of the stack and each of MetalLB's objects, and would undo an edit of it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-derived-objects
spec:
  # This policy protects nothing, so its own failure must not stop a restore.
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [lbstack.dev]
        apiVersions: [v1alpha1]
        operations: [UPDATE]
        resources: [bfdprofiles, bgpadvertisements, bgppeers, communities, ipaddresspools, l2advertisements]
  matchConditions:
    - name: by-another-user
      expression: >-
        request.userInfo.username != 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
  variables:
    - name: labels
      expression: dyn(object).metadata.?labels.orValue({})
    - name: annotations
      expression: dyn(object).metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: dyn(oldObject).metadata.?annotations.orValue({})
    # Flux, Helm and `kubectl apply` may take an object over, as when a pool moves out of the stack.
    - name: isDerived
      expression: >-
        variables.labels[?'lbstack.dev/managed-by'] == optional.of('lbstack-operator')
        && !('kustomize.toolkit.fluxcd.io/name' in variables.labels) && !('helm.toolkit.fluxcd.io/name' in variables.labels)
        && variables.labels[?'app.kubernetes.io/managed-by'] != optional.of('Helm')
        && variables.annotations[?'kubectl.kubernetes.io/last-applied-configuration']
        == variables.oldAnnotations[?'kubectl.kubernetes.io/last-applied-configuration']
    # A backup has the digest of its own spec.
    - name: isRestore
      expression: variables.annotations[?'lbstack.dev/digest'] != variables.oldAnnotations[?'lbstack.dev/digest']
  validations:
    - expression: "!variables.isDerived || variables.isRestore || dyn(object).?spec == dyn(oldObject).?spec"
      message: the operator derives this object, and would undo the edit; edit its source instead
      messageExpression: >-
        'the operator derives this object, and would undo the edit; edit '
        + string(variables.annotations[?'lbstack.dev/copy-of'].orValue('LoadBalancerStack ' + string(variables.labels[?'lbstack.dev/stack'].orValue(''))))
        + ' instead'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-derived-objects
spec:
  policyName: lbstack-operator-derived-objects
  validationActions: [Deny]
