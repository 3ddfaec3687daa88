# RBAC cannot limit `create` to names or contents. Without these policies, the operator's token could start pods that
# control their nodes, or obtain another account's token through a Secret.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-speakers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [daemonsets]
  matchConditions:
    # Matches the operator's account in any namespace. RBAC lets it create objects only in its own.
    - name: by-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
  variables:
    - name: pod
      expression: object.spec.template.spec
    # Settings that another writer added must not block the operator's next update.
    - name: volumesBefore
      expression: >-
        oldObject != null && has(oldObject.spec.template.spec.volumes) ? oldObject.spec.template.spec.volumes : []
    - name: containers
      expression: >-
        variables.pod.containers + (has(variables.pod.initContainers) ? variables.pod.initContainers : [])
    - name: containersBefore
      expression: >-
        oldObject == null ? [] : oldObject.spec.template.spec.containers + oldObject.spec.template.spec.?initContainers.orValue([])
    - name: changedContainers
      expression: >-
        variables.containers.filter(container, !variables.containersBefore.exists(before,
          before.name == container.name && before.?securityContext == container.?securityContext))
    # components/node-rules grants this permission.
    - name: allowsNodeRules
      expression: >-
        authorizer.group('lbstack.dev').resource('noderules').namespace(request.namespace).check('use').allowed()
  validations:
    - expression: >-
        object.metadata.name == 'lbstack-speaker'
        && has(variables.pod.serviceAccountName) && variables.pod.serviceAccountName == 'lbstack-speaker'
      message: the operator may make one DaemonSet, lbstack-speaker, which runs with the account of that name
      reason: Forbidden
    - expression: >-
        !(has(variables.pod.hostPID) && variables.pod.hostPID) && !(has(variables.pod.hostIPC) && variables.pod.hostIPC)
        && (!has(variables.pod.volumes) || variables.pod.volumes.all(volume, !has(volume.hostPath) || volume in variables.volumesBefore))
      message: speakers use nothing of their node but its network; hostPID, hostIPC and hostPath volumes are refused
      reason: Forbidden
    - expression: >-
        variables.containers.all(container, !has(container.securityContext)
          || (!(has(container.securityContext.privileged) && container.securityContext.privileged)
            && (!has(container.securityContext.capabilities) || !has(container.securityContext.capabilities.add)
              || container.securityContext.capabilities.add.all(capability,
                capability == 'NET_RAW' || (capability == 'NET_ADMIN' && variables.allowsNodeRules)))))
      message: >-
        speakers have no capability but NET_RAW, and NET_ADMIN if the install allows node rules; privileged containers
        and other capabilities are refused
      reason: Forbidden
    - expression: >-
        variables.pod.?securityContext.?seccompProfile.?type.orValue('Unconfined') != 'Unconfined'
        && variables.changedContainers.all(container,
          'ALL' in container.?securityContext.?capabilities.?drop.orValue([])
          && container.?securityContext.?seccompProfile.?type.orValue('') != 'Unconfined')
      message: speakers must have a seccomp profile, and each container must drop ALL capabilities
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-speakers
spec:
  policyName: lbstack-operator-speakers
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-secret
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [secrets]
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
  validations:
    # The API server fills a Secret of type service-account-token with the token of whichever account it names.
    - expression: >-
        object.metadata.name in ['lbstack-membership', 'lbstack-bgp-passwords']
        && (!has(object.type) || object.type == 'Opaque')
      message: the operator may make two Secrets, lbstack-membership and lbstack-bgp-passwords, of type Opaque
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-secret
spec:
  policyName: lbstack-operator-secret
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-services
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [services]
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
  validations:
    # With externalIPs, a Service captures the nodes' traffic to any address (CVE-2020-8554).
    - expression: >-
        object.metadata.name in ['lbstack-speakers', 'lbstack-api-server']
        && (!has(object.spec.externalIPs)
          || (oldObject != null && has(oldObject.spec.externalIPs) && object.spec.externalIPs == oldObject.spec.externalIPs))
      message: the operator may make two Services, lbstack-speakers and lbstack-api-server, without externalIPs
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-services
spec:
  policyName: lbstack-operator-services
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-service-status
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [services/status]
  matchConditions:
    # The request has the Service's namespace, so this matches the operator's account in any namespace.
    - name: by-the-operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:')
        && request.userInfo.username.endsWith(':lbstack-operator')
  variables:
    - name: after
      expression: dyn(object).metadata
    - name: before
      expression: dyn(oldObject).metadata
  validations:
    # The subresource also accepts new metadata. One label would make kube-proxy ignore any Service, such as the DNS server.
    - expression: >-
        ['labels', 'annotations', 'finalizers', 'ownerReferences'].all(field,
          variables.after[?field] == variables.before[?field])
      message: the operator may not change the labels, annotations, finalizers or owners of a Service through its status
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-service-status
spec:
  policyName: lbstack-operator-service-status
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-endpoints
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [discovery.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [endpointslices]
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
    # Only components/fast-failover allows updates of other slices, and it has a policy for them.
    - name: new-or-its-own
      expression: request.operation == 'CREATE' || request.name in ['lbstack-api-server-ipv4', 'lbstack-api-server-ipv6']
  validations:
    # The label decides which Service gets the endpoints.
    - expression: >-
        object.metadata.name in ['lbstack-api-server-ipv4', 'lbstack-api-server-ipv6']
        && has(object.metadata.labels) && 'kubernetes.io/service-name' in object.metadata.labels
        && object.metadata.labels['kubernetes.io/service-name'] == 'lbstack-api-server'
      message: the operator may make only the two EndpointSlices of the Service lbstack-api-server
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-endpoints
spec:
  policyName: lbstack-operator-endpoints
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-evictions
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':lbstack-operator'
  validations:
    - expression: request.name.startsWith('lbstack-operator-')
      message: the operator may evict only its own replicas
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-evictions
spec:
  policyName: lbstack-operator-evictions
  validationActions: [Deny]
