apiVersion: v1
kind: ServiceAccount
metadata: {name: edge}
automountServiceAccountToken: false
---
# For a predictor without Prometheus: it reads the metrics of each edge.
apiVersion: v1
kind: Service
metadata:
  name: edge-ops
  labels: {app.kubernetes.io/name: edge, app.kubernetes.io/part-of: barrage}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # an edge that drains still has connections
  selector: {app.kubernetes.io/name: edge}
  ports: [{name: http-ops, port: 8090, targetPort: ops}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: edge
  labels: {app.kubernetes.io/name: edge, app.kubernetes.io/part-of: barrage}
spec:
  # the autoscaler sets replicas
  minReadySeconds: 5
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}}
  selector: {matchLabels: {app.kubernetes.io/name: edge}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: edge, app.kubernetes.io/part-of: barrage}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8090"
        prometheus.io/path: /metrics
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true" # otherwise the emptyDir keeps its machine from being removed
    spec:
      serviceAccountName: edge
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 75
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: edge}}
          matchLabelKeys: [pod-template-hash] # after a rolling update the pods must not all be on one machine
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: edge}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: edge
          image: barrage
          args: [edge-node, --config=/etc/barrage/edge/edge.yaml, --name=$(POD_NAME), --ops-listen=:8090]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_CPU_MILLICORES, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}}
            - {name: GOMEMLIMIT, value: 1843MiB} # 90 % of the limit: the kernel's socket buffers count towards it too
          ports: [{name: ops, containerPort: 8090}]
          # Load balancers need this time to notice that the pod ends. Then it drains.
          lifecycle: {preStop: {sleep: {seconds: 25}}}
          startupProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 1, failureThreshold: 60}
          livenessProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 10, failureThreshold: 6}
          # Once a pod is not ready, the packets of its QUIC clients go to other pods. So it stays ready while it asks them to move.
          readinessProbe: {httpGet: {path: "/readyz?draining=ok", port: ops}, periodSeconds: 1}
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/barrage/edge, readOnly: true}
            - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
            - {name: filter, mountPath: /var/lib/barrage/filter}
      volumes:
        - {name: config, configMap: {name: edge}}
        - {name: tls, secret: {secretName: edge-tls, defaultMode: 0440}}
        - {name: filter, emptyDir: {sizeLimit: 256Mi}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: edge}
spec:
  maxUnavailable: 10%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: edge}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: edge}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: edge}}
  policyTypes: [Ingress, Egress]
  egress:
    - to:
        - podSelector: {matchLabels: {app.kubernetes.io/name: core}}
      ports: [{protocol: TCP, port: 7000}]
