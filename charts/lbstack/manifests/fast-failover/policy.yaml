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
---
# A patch of an EndpointSlice could redirect its Service's traffic too. This policy leaves the operator one change: an
# endpoint stops being ready and serving.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-fast-failover-endpoints
  labels: {app.kubernetes.io/name: lbstack}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [discovery.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [endpointslices]
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:')
        && request.userInfo.username.endsWith(':lbstack-operator')
    # The operator writes the slices of spec.apiServer in its own namespace.
    - name: not-its-own-slices
      expression: >-
        !(request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
          && request.name in ['lbstack-api-server-ipv4', 'lbstack-api-server-ipv6'])
  variables:
    # As maps, so that the rules also cover the fields of later Kubernetes versions.
    - name: after
      expression: dyn(object)
    - name: before
      expression: dyn(oldObject)
    - name: changed
      expression: variables.after.endpoints.filter(new, !(new in variables.before.endpoints))
  validations:
    - expression: >-
        variables.after.metadata.all(field, field in ['managedFields', 'generation']
          || (field in variables.before.metadata && variables.after.metadata[field] == variables.before.metadata[field]))
        && variables.before.metadata.all(field, field == 'managedFields' || field in variables.after.metadata)
        && variables.after.ports == variables.before.ports
        && variables.after.endpoints.map(it, it.addresses) == variables.before.endpoints.map(it, it.addresses)
      message: the operator may not change the metadata, ports or addresses of an EndpointSlice
      reason: Forbidden
    - expression: >-
        variables.changed.all(new, new.conditions.?ready.orValue(true) == false && new.conditions.?serving.orValue(true) == false
          && variables.before.endpoints.exists(old, old.addresses == new.addresses && size(old) == size(new)
            && new.all(field, field == 'conditions' || (field in old && new[field] == old[field]))
            && new.conditions.?terminating.orValue(false) == old.conditions.?terminating.orValue(false)))
      message: the operator may only turn off the conditions ready and serving of an endpoint
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-fast-failover-endpoints
  labels: {app.kubernetes.io/name: lbstack}
spec:
  policyName: lbstack-fast-failover-endpoints
  validationActions: [Deny]
