apiVersion: v1
kind: ServiceAccount
metadata: {name: predictor}
automountServiceAccountToken: false # the pod template asks for one
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: predictor}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [""], resources: [pods], verbs: [list, patch]} # to set the deletion cost, an annotation of an edge's pod
  - {apiGroups: [""], resources: [configmaps], resourceNames: [predictor-history], verbs: [get, update]}
---
# The predictor writes the data. Flux leaves alone the fields that a manifest does not have.
apiVersion: v1
kind: ConfigMap
metadata: {name: predictor-history}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: predictor}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: predictor}
subjects: [{kind: ServiceAccount, name: predictor}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: predictor
  labels: {app.kubernetes.io/name: predictor, app.kubernetes.io/part-of: barrage}
spec:
  replicas: 2
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app.kubernetes.io/name: predictor}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: predictor, app.kubernetes.io/part-of: barrage}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8090"
        prometheus.io/path: /metrics
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true" # otherwise the emptyDir keeps its machine from being removed
    spec:
      serviceAccountName: predictor
      automountServiceAccountToken: true # for its Lease and history, the edges, and to check who may read external metrics
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: predictor}}
          matchLabelKeys: [pod-template-hash] # after a rolling update the pods must not all be on one machine
      containers:
        - name: predictor
          image: barrage
          args: [predictor, --config=/etc/barrage/predictor/predictor.yaml, --ops-listen=:8090]
          ports: [{name: ops, containerPort: 8090}]
          livenessProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 5}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 256Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/barrage/predictor, readOnly: true}
            - {name: state, mountPath: /var/lib/barrage}
      volumes:
        - {name: config, configMap: {name: predictor}}
        - {name: state, emptyDir: {sizeLimit: 64Mi}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: predictor}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: predictor}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: predictor}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: predictor}}
  policyTypes: [Ingress, Egress]
  egress:
    - to:
        - podSelector: {matchLabels: {app.kubernetes.io/name: edge}}
      ports: [{protocol: TCP, port: 8090}]
    - ports: [{protocol: TCP, port: 443}, {protocol: TCP, port: 6443}] # the API server
---
# The predictor reads the deletion cost from each edge and, without Prometheus, the
# load too.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: edge-from-predictor}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: edge}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: predictor}}
      ports: [{protocol: TCP, port: 8090}]
