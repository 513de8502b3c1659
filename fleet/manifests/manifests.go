// Package manifests has the Kustomize bases of everything that runs in a cluster.
// They are not complete: package render adds the configuration, and the Services that clients use.
package manifests

import "embed"

// The chart needs its own copies, because Flux drops symbolic links.
//go:generate sh -c "rm -rf ../chart/monitoring && mkdir ../chart/monitoring && cd monitoring && cp -R alerts.yaml podmonitor.yaml dashboards ../../chart/monitoring"

// Bases has base, certificates, controller, core, edge, federation, predictor and backup, each a directory with a
// kustomization.yaml. It also has monitoring and istio, for clusters that have the
// custom resource definitions of their objects.
//
//go:embed base certificates controller core edge federation predictor backup istio
//go:embed monitoring/kustomization.yaml monitoring/podmonitor.yaml monitoring/dashboards
var Bases embed.FS

// Alerts is a rule file of Prometheus.
//
//go:embed monitoring/alerts.yaml
var Alerts []byte
