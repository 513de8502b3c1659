apiVersion: v2
name: barrage
description: Self-hosted messaging for live rooms, on one Kubernetes cluster
type: application
# make release sets both versions.
version: 0.0.0
appVersion: 0.0.0
kubeVersion: ">=1.30.0-0"
home: https://github.com/barrage-im/barrage
