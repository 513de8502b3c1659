apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk} # not the default: some clouds have none
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
{{- range .}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: {{.Name}}}
spec:
  capacity: {storage: 100Gi} # of the machine's one disk: nothing holds a volume to it
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: disk
  local: {path: {{printf "%q" .Path}}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Node}}]}]
{{- end}}
