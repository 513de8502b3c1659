# ACK: in zone-maps, put in two zones of this cluster and their vSwitches.
storage_class: alicloud-disk-topology-alltype
services:
  edge:
    class: alibabacloud.com/nlb
    annotations:
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-zone-maps: ZONE-A:VSWITCH-A,ZONE-B:VSWITCH-B
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-connection-drain: "on"
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-connection-drain-timeout: "90"
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-preserve-client-ip: "on"
  edge-quic:
    class: alibabacloud.com/nlb
    annotations:
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-zone-maps: ZONE-A:VSWITCH-A,ZONE-B:VSWITCH-B
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-connection-drain: "on"
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-connection-drain-timeout: "90"
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-preserve-client-ip: "on"
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-scheduler: sch # by source address
  core:
    class: alibabacloud.com/nlb
    annotations:
      service.beta.kubernetes.io/alibaba-cloud-loadbalancer-zone-maps: ZONE-A:VSWITCH-A,ZONE-B:VSWITCH-B
