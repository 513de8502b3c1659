apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - create
  - update
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - list
  - patch
- apiGroups:
  - ""
  resourceNames:
  - predictor-history
  resources:
  - configmaps
  verbs:
  - get
  - update
---
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-history
  namespace: barrage
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: predictor
subjects:
- kind: ServiceAccount
  name: predictor
  namespace: barrage
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: predictor
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: predictor
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        barrage.im/config: 5b9b9d5279d50a1a
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
        prometheus.io/path: /metrics
        prometheus.io/port: "8090"
        prometheus.io/scrape: "true"
      labels:
        app.kubernetes.io/name: predictor
        app.kubernetes.io/part-of: barrage
        barrage.im/cluster: eu-1
        barrage.im/region: eu
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - predictor
        - --config=/etc/barrage/predictor/predictor.yaml
        - --ops-listen=:8090
        env:
        - name: BARRAGE_CPU_PER_POD
          value: "0.7"
        - name: BARRAGE_EVENTS_URL
          value: http://federation-ops.barrage.svc:8090/events
        - name: BARRAGE_STATE_CONFIG_MAP
          value: predictor-history
        image: registry.example.com/barrage@sha256:0f5a3b1c2d4e6f708192a3b4c5d6e7f80f5a3b1c2d4e6f708192a3b4c5d6e7f8
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: ops
          periodSeconds: 10
        name: predictor
        ports:
        - containerPort: 10250
          name: https-metrics
        - containerPort: 8090
          name: ops
        readinessProbe:
          httpGet:
            path: /readyz
            port: ops
          periodSeconds: 5
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/barrage/predictor
          name: config
          readOnly: true
        - mountPath: /var/lib/barrage
          name: state
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: predictor
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: predictor
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: predictor-52e75a98a823e843
        name: config
      - emptyDir:
          sizeLimit: 64Mi
        name: state
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: predictor
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 8090
      protocol: TCP
    to:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: edge
  - ports:
    - port: 443
      protocol: TCP
    - port: 6443
      protocol: TCP
  ingress:
  - ports:
    - port: 10250
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: predictor
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-from-predictor
  namespace: barrage
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: predictor
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: edge
  policyTypes:
  - Ingress
---
apiVersion: v1
data:
  events.yaml: |
    events: []
  predictor.yaml: |
    adapter:
      listen: :10250
    deletion_cost:
      pods: app.kubernetes.io/name=edge
      port: 8090
    demand:
      dns: edge-ops.barrage.svc:8090
    events: /etc/barrage/predictor/events.yaml
    lease:
      name: predictor
    log:
      format: json
    mode: forecast-only
    plan:
      lead: 1m30s
      per_pod: 20000
    region: eu
    state: /var/lib/barrage/state
kind: ConfigMap
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-52e75a98a823e843
  namespace: barrage
---
apiVersion: v1
kind: Service
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation-ops
  namespace: barrage
spec:
  ports:
  - name: http-ops
    port: 8090
    protocol: TCP
    targetPort: ops
  selector:
    app.kubernetes.io/name: federation
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-events
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 8090
      protocol: TCP
    to:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: federation
  podSelector:
    matchLabels:
      app.kubernetes.io/name: predictor
  policyTypes:
  - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation-from-predictor
  namespace: barrage
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: predictor
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: federation
  policyTypes:
  - Ingress
---
apiVersion: v1
kind: Service
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-ops
  namespace: barrage
spec:
  clusterIP: None
  ports:
  - name: http-ops
    port: 8090
    protocol: TCP
    targetPort: ops
  selector:
    app.kubernetes.io/name: predictor
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation-forecasts
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 8090
      protocol: TCP
    to:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: predictor
  podSelector:
    matchLabels:
      app.kubernetes.io/name: federation
  policyTypes:
  - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-from-federation
  namespace: barrage
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: federation
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: predictor
  policyTypes:
  - Ingress
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: predictor
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  ports:
  - name: https-metrics
    port: 6443
    protocol: TCP
    targetPort: https-metrics
  selector:
    app.kubernetes.io/name: predictor
  type: ClusterIP
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  annotations:
    kustomize.toolkit.fluxcd.io/ssa: IfNotPresent
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: v1beta1.external.metrics.k8s.io
spec:
  group: external.metrics.k8s.io
  groupPriorityMinimum: 100
  insecureSkipTLSVerify: true
  service:
    name: predictor
    namespace: barrage
    port: 6443
  version: v1beta1
  versionPriority: 100
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: barrage-predictor-delegator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
- kind: ServiceAccount
  name: predictor
  namespace: barrage
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: barrage-external-metrics
rules:
- apiGroups:
  - external.metrics.k8s.io
  resources:
  - '*'
  verbs:
  - get
  - list
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: barrage-external-metrics
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: barrage-external-metrics
subjects:
- kind: ServiceAccount
  name: horizontal-pod-autoscaler
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: barrage-predictor-authentication
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
- kind: ServiceAccount
  name: predictor
  namespace: barrage
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: barrage-predictor
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username == 'system:serviceaccount:barrage:predictor'
    name: predictor
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - pods
  validations:
  - expression: object.spec == oldObject.spec && object.metadata.labels == oldObject.metadata.labels
    message: the predictor may change a pod's annotations, nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: barrage-predictor
spec:
  policyName: barrage-predictor
  validationActions:
  - Deny
