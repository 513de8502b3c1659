apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: "{{.PKI}}/proxy.kubeconfig"}
mode: nftables
clusterCIDR: "{{.Node.Region.Pods}}"
hostnameOverride: "{{.Node.Name}}"
oomScoreAdj: 0
conntrack: {maxPerCore: 0}
healthzBindAddress: 127.0.0.1:10256
metricsBindAddress: 127.0.0.1:10249
