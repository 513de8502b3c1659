# The ServiceAccount and its other roles are in the part base of every cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: controller-election}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [controller], verbs: [get, update]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  labels: {app.kubernetes.io/name: controller, app.kubernetes.io/part-of: barrage}
spec:
  replicas: 2
  minReadySeconds: 10 # a version that crashes soon after its start replaces no pod
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app.kubernetes.io/name: controller}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: controller
        app.kubernetes.io/part-of: barrage
        sidecar.istio.io/inject: "false" # it must be able to roll back a broken mesh configuration
        istio.io/dataplane-mode: none
      annotations:
        linkerd.io/inject: disabled
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: controller
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: controller}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: controller
          image: barrage
          ports: [{name: ops, containerPort: 8090}]
          livenessProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: clone, mountPath: /tmp}]
      volumes: [{name: clone, emptyDir: {sizeLimit: 2Gi}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: controller}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: controller}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: controller}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: controller}}
  policyTypes: [Egress]
  egress:
    - ports: [{protocol: TCP, port: 443}, {protocol: TCP, port: 6443}] # the API servers
    - to: # inside a cluster, the address of its load balancer may lead straight to the pods
        - podSelector: {matchLabels: {app.kubernetes.io/name: edge}}
