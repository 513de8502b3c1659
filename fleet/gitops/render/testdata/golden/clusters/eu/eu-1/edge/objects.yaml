apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: edge
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-ops
  namespace: barrage
spec:
  clusterIP: None
  ports:
  - name: http-ops
    port: 8090
    targetPort: ops
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: edge
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: edge
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  minReadySeconds: 5
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: edge
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        barrage.im/config: 2dba9f9c2b4b3582
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
        prometheus.io/path: /metrics
        prometheus.io/port: "8090"
        prometheus.io/scrape: "true"
      labels:
        app.kubernetes.io/name: edge
        app.kubernetes.io/part-of: barrage
        barrage.im/cluster: eu-1
        barrage.im/region: eu
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - edge-node
        - --config=/etc/barrage/edge/edge.yaml
        - --name=$(POD_NAME)
        - --ops-listen=:8090
        env:
        - name: GOMEMLIMIT
          value: 1843MiB
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_CPU_MILLICORES
          valueFrom:
            resourceFieldRef:
              divisor: 1m
              resource: requests.cpu
        image: registry.example.com/barrage@sha256:0f5a3b1c2d4e6f708192a3b4c5d6e7f80f5a3b1c2d4e6f708192a3b4c5d6e7f8
        lifecycle:
          preStop:
            sleep:
              seconds: 25
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: ops
          periodSeconds: 10
        name: edge
        ports:
        - containerPort: 8443
          name: https-ws
        - containerPort: 8444
          name: tls-barrage
        - containerPort: 8090
          name: ops
        readinessProbe:
          httpGet:
            path: /readyz?draining=ok
            port: ops
          periodSeconds: 1
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: "1"
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 60
          httpGet:
            path: /healthz
            port: ops
          periodSeconds: 1
        volumeMounts:
        - mountPath: /etc/barrage/public
          name: public
          readOnly: true
        - mountPath: /etc/barrage/edge
          name: config
          readOnly: true
        - mountPath: /etc/barrage/tls
          name: tls
          readOnly: true
        - mountPath: /var/lib/barrage/filter
          name: filter
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: edge
      terminationGracePeriodSeconds: 75
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: edge
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: edge
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: public
        secret:
          defaultMode: 288
          secretName: edge-public-tls
      - configMap:
          name: edge-7c403610940d2ffe
        name: config
      - name: tls
        secret:
          defaultMode: 288
          secretName: edge-tls
      - emptyDir:
          sizeLimit: 256Mi
        name: filter
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/name: edge
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 7000
      protocol: TCP
    to:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: core
  ingress:
  - ports:
    - port: 8443
      protocol: TCP
    - port: 8444
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: edge
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: v1
data:
  edge.yaml: |
    advertise:
    - wss://eu.example.com/v1/ws
    auth:
      keys:
      - EdDSA:/etc/barrage/edge/key-0.pem
    core:
    - core-eu-1-0.core.barrage.svc:7000
    - core-us-1-0.core.barrage.svc.us-1.example.com:7000
    - core-ap-1-0.core.barrage.svc.ap-1.example.com:7000
    drain: 20s
    filter:
      dir: /var/lib/barrage/filter
    limits:
      max_connections: 40000
    listen:
      cert: /etc/barrage/public/tls.crt
      http: ""
      https: :8443
      key: /etc/barrage/public/tls.key
      tcps: :8444
    log:
      format: json
    region: eu
    tls: /etc/barrage/tls
  key-0.pem: |
    -----BEGIN PUBLIC KEY-----
    MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=
    -----END PUBLIC KEY-----
kind: ConfigMap
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-7c403610940d2ffe
  namespace: barrage
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-other-clusters
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 7000
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: edge
  policyTypes:
  - Egress
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: edge
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  externalTrafficPolicy: Local
  ports:
  - name: https-ws
    port: 443
    protocol: TCP
    targetPort: https-ws
  - name: tls-barrage
    port: 8444
    protocol: TCP
    targetPort: tls-barrage
  selector:
    app.kubernetes.io/name: edge
  type: LoadBalancer
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  annotations:
    validations.keda.sh/hpa-ownership: "false"
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  behavior:
    scaleDown:
      policies:
      - periodSeconds: 60
        type: Percent
        value: 10
      - periodSeconds: 60
        type: Pods
        value: 5
      selectPolicy: Min
      stabilizationWindowSeconds: 300
    scaleUp:
      policies:
      - periodSeconds: 30
        type: Percent
        value: 100
      - periodSeconds: 30
        type: Pods
        value: 4
      selectPolicy: Max
      stabilizationWindowSeconds: 0
  maxReplicas: 60
  metrics:
  - resource:
      name: cpu
      target:
        averageUtilization: 70
        type: Utilization
    type: Resource
  - external:
      metric:
        name: barrage_load
        selector:
          matchLabels:
            region: eu
      target:
        averageValue: 20k
        type: AverageValue
    type: External
  - external:
      metric:
        name: barrage_predicted_load
        selector:
          matchLabels:
            region: eu
      target:
        averageValue: 20k
        type: AverageValue
    type: External
  minReplicas: 3
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: edge
