apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous: {enabled: false}
  webhook: {enabled: true}
  x509: {clientCAFile: "{{.PKI}}/ca.crt"}
authorization: {mode: Webhook}
tlsCertFile: "{{.PKI}}/kubelet-{{.Node.Name}}.crt"
tlsPrivateKeyFile: "{{.PKI}}/kubelet-{{.Node.Name}}.key"
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: "{{.Node.Cgroup}}"
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
protectKernelDefaults: false
resolvConf: "{{.Dir}}/resolv.conf"
clusterDomain: cluster.local
clusterDNS: ["{{.Node.Region.DNSIP}}"]
nodeStatusUpdateFrequency: 4s
nodeLeaseDurationSeconds: 16
serializeImagePulls: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%, nodefs.inodesFree: 1%}
volumeStatsAggPeriod: -1s
# The same image may be preloaded under one name and pulled under another.
imagePullCredentialsVerificationPolicy: NeverVerify
