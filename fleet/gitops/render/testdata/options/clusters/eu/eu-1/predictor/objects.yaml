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
        barrage.im/config: a4058679dfb8cc23
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
        prometheus.istio.io/merge-metrics: "false"
        sidecar.istio.io/nativeSidecar: "true"
        sidecar.istio.io/rewriteAppHTTPProbers: "false"
        traffic.sidecar.istio.io/excludeInboundPorts: "8090"
      labels:
        app.kubernetes.io/name: predictor
        app.kubernetes.io/part-of: barrage
        barrage.im/cluster: eu-1
        barrage.im/region: eu
        sidecar.istio.io/inject: "true"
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
        - name: BARRAGE_CPU_QUERY
          value: sum(rate(process_cpu_seconds_total{namespace="barrage",region="eu",pod=~"edge-.*"}[2m]))
        - name: BARRAGE_EVENTS_URL
          value: http://federation-ops.barrage.svc:8090/events
        - name: BARRAGE_SCALE_HPA
          value: keda-hpa-edge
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
        - containerPort: 8071
          name: grpc-keda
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
      imagePullSecrets:
      - name: registry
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
          name: predictor-e0c4c6ecc8e218bd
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
    - port: 8071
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
    deletion_cost:
      pods: app.kubernetes.io/name=edge
      port: 8090
    demand:
      complete: min(up{namespace="barrage",region="eu",pod=~"edge-.*"} and on(pod) last_over_time(barrage_edge_connections{namespace="barrage",region="eu"}[5m]))
        or vector(1)
      prometheus: http://prometheus.monitoring:9090
      query: sum(barrage_edge_connections{namespace="barrage",region="eu"})
    events: /etc/barrage/predictor/events.yaml
    keda:
      listen: :8071
    lease:
      name: predictor
    log:
      format: json
    mode: publish
    plan:
      lead: 1m30s
      per_pod: 20000
      ready: count(barrage_edge_connections{namespace="barrage",region="eu"})
    region: eu
    state: /var/lib/barrage/state
kind: ConfigMap
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-e0c4c6ecc8e218bd
  namespace: barrage
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-prometheus
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 9090
      protocol: TCP
  - ports:
    - protocol: TCP
    to:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  podSelector:
    matchLabels:
      app.kubernetes.io/name: predictor
  policyTypes:
  - Egress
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
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-scale
  namespace: barrage
rules:
- apiGroups:
  - autoscaling
  resourceNames:
  - keda-hpa-edge
  resources:
  - horizontalpodautoscalers
  verbs:
  - get
- apiGroups:
  - apps
  resourceNames:
  - edge
  resources:
  - deployments/scale
  verbs:
  - get
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-scale
  namespace: barrage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: predictor-scale
subjects:
- kind: ServiceAccount
  name: predictor
  namespace: barrage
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
  - name: grpc-keda
    port: 8071
    protocol: TCP
    targetPort: grpc-keda
  selector:
    app.kubernetes.io/name: predictor
  type: ClusterIP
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
