apiVersion: v1
kind: ServiceAccount
metadata: {name: federation}
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: federation
  labels: {app.kubernetes.io/name: federation, app.kubernetes.io/part-of: barrage}
spec:
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app.kubernetes.io/name: federation}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: federation, app.kubernetes.io/part-of: barrage}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8090", prometheus.io/path: /metrics}
    spec:
      serviceAccountName: federation
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: federation}}
          matchLabelKeys: [pod-template-hash] # after a rolling update the pods must not all be on one machine
      containers:
        - name: federation
          image: barrage
          args: [federation, --config=/etc/barrage/federation/federation.yaml, --name=$(POD_NAME), --ops-listen=:8090]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          ports: [{name: ops, containerPort: 8090}]
          livenessProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 25}}} # until no proxy sends requests here
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 256Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/barrage/federation, readOnly: true}
            - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
            - {name: waves, mountPath: /etc/barrage/waves, readOnly: true}
      volumes:
        - {name: config, configMap: {name: federation}}
        - {name: tls, secret: {secretName: federation-tls, defaultMode: 0440}}
        - {name: waves, configMap: {name: waves, optional: true}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: federation}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: federation}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: federation}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: federation}}
  policyTypes: [Ingress, Egress]
  egress:
    - to:
        - podSelector: {matchLabels: {app.kubernetes.io/name: core}}
      ports: [{protocol: TCP, port: 7000}]
