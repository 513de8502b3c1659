# OpenShift: it assigns the pods' user itself. Install Flux first, as its documentation says for OpenShift.
flux: {existing: true}
patches:
  - target: {kind: Deployment|StatefulSet|Job}
    patch: {spec: {template: {spec: {securityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}}}}
  - target: {kind: CronJob} # remove this patch if the cluster neither renews certificates nor takes backups
    patch: {spec: {jobTemplate: {spec: {template: {spec: {securityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}}}}}}
