//go:build linux

package main

import (
	"fmt"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Kubeconfig returns the path of the administrator's kubeconfig for a region. Without a
// region, the kubeconfig has a context for each region, with the region's name.
func (l *Lab) Kubeconfig(region string) (string, error) {
	if region != "" {
		plane, err := l.plane(region)
		return plane.Kubeconfig(), err
	}

	lab, err := l.load()
	if err != nil {
		return "", err
	}

	merged := api.NewConfig()
	for _, r := range lab.Regions {
		plane, err := l.plane(r.Name)
		if err != nil {
			return "", err
		}
		regional, err := clientcmd.LoadFromFile(plane.Kubeconfig())
		if err != nil {
			return "", fmt.Errorf("kubeconfig of region %s: %w", r.Name, err)
		}

		context := regional.Contexts[regional.CurrentContext]
		merged.Clusters[r.Name] = regional.Clusters[context.Cluster]
		merged.AuthInfos[r.Name] = regional.AuthInfos[context.AuthInfo]
		merged.Contexts[r.Name] = &api.Context{Cluster: r.Name, AuthInfo: r.Name}
	}

	merged.CurrentContext = lab.Regions[0].Name
	path := l.path("kubeconfig")
	return path, clientcmd.WriteToFile(*merged, path)
}
