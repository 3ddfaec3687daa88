apiVersion: apps/v1
kind: Deployment
metadata:
  name: lbstack-operator
  namespace: lbstack-system
  labels: {app.kubernetes.io/component: operator}
spec:
  # One replica holds the Lease, and the other stands by.
  replicas: 2
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {lbstack.dev/component: operator}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lbstack
        app.kubernetes.io/component: operator
        lbstack.dev/component: operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
    spec:
      serviceAccountName: lbstack-operator
      priorityClassName: system-cluster-critical
      enableServiceLinks: false
      nodeSelector: {kubernetes.io/os: linux}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # Prefer different nodes. A single-node cluster runs both replicas on its node.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                # In a rollout, the old pods would otherwise push both new ones onto one node.
                matchLabelKeys: [pod-template-hash]
                labelSelector:
                  matchLabels: {lbstack.dev/component: operator}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      containers:
        - name: operator
          # Speakers run the image of the operator. Set yours in a kustomization: `images: [{name: lbstack, newName: …}]`.
          image: lbstack:0.10.0
          imagePullPolicy: IfNotPresent
          command: [/lbstack, operator]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: http, containerPort: 8080, protocol: TCP}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            initialDelaySeconds: 2
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 2
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          resources:
            requests: {cpu: 20m, memory: 40Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lbstack-operator
  namespace: lbstack-system
spec:
  # With 1, the drain of a cluster's only node never ends. Speakers keep announcing while no operator runs.
  maxUnavailable: 100%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {lbstack.dev/component: operator}
