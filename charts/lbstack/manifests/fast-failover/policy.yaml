# The subresource pods/status also accepts changes of labels and pod addresses, which would redirect any Service's
# traffic. This policy leaves the operator one change: the condition Ready becomes False, with one reason.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-fast-failover
  labels: {app.kubernetes.io/name: lbstack}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
  matchConditions:
    # Matches the operator's account in any namespace.
    - name: by-the-operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:')
        && request.userInfo.username.endsWith(':lbstack-operator')
  variables:
    # As maps, so that the rules also cover the fields of later Kubernetes versions.
    - name: after
      expression: dyn(object)
    - name: before
      expression: dyn(oldObject)
    - name: conditions
      expression: "has(object.status.conditions) ? object.status.conditions : []"
    - name: conditionsBefore
      expression: "has(oldObject.status.conditions) ? oldObject.status.conditions : []"
    - name: ready
      expression: variables.conditions.filter(c, c.type == 'Ready')
    - name: readyBefore
      expression: variables.conditionsBefore.filter(c, c.type == 'Ready')
  validations:
    - expression: >-
        variables.after.metadata.all(field, field == 'managedFields'
          || (field in variables.before.metadata && variables.after.metadata[field] == variables.before.metadata[field]))
        && variables.before.metadata.all(field, field == 'managedFields' || field in variables.after.metadata)
      message: the operator may not change the labels, annotations or other metadata of a pod
      reason: Forbidden
    - expression: >-
        variables.after.status.all(field, field == 'conditions'
          || (field in variables.before.status && variables.after.status[field] == variables.before.status[field]))
        && variables.before.status.all(field, field in variables.after.status)
        && variables.conditions.filter(c, c.type != 'Ready') == variables.conditionsBefore.filter(c, c.type != 'Ready')
      message: the operator may change only the condition Ready in the status of a pod
      reason: Forbidden
    # The operator reads a pod through the dry run of an empty patch, so an unchanged condition is allowed.
    - expression: >-
        variables.ready == variables.readyBefore
        || (size(variables.ready) == 1 && variables.ready[0].status == 'False'
          && has(variables.ready[0].reason) && variables.ready[0].reason == 'NodeDeclaredDead')
      message: the operator may set the condition Ready of a pod only to False, with the reason NodeDeclaredDead
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-fast-failover
  labels: {app.kubernetes.io/name: lbstack}
spec:
  policyName: lbstack-fast-failover
  validationActions: [Deny]
