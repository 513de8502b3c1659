package render

import (
	"path"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// During a rollout, core nodes write nothing that the previous version cannot read. A
// ConfigMap tells them so. Flux applies it together with the new version, so there is
// no moment without it, and it stays in force even if the process that rolls out
// stops. No pod template refers to the ConfigMap, so changing it restarts no pod.

// levelPinFile is separate from the other objects of the core part, because a rollout
// changes only this file.
const levelPinFile = "rollout.yaml"

func levelPin(namespace, why string) object {
	return object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "core-rollout", "namespace": namespace}, "data": object{"hold": why}}
}

// LevelPins returns the files that keep the core nodes' data readable for the previous
// version. During a rollout they replace the ones that Render makes. why is the
// reason that core nodes show.
func LevelPins(f *spec.Fleet, why string) Files {
	files := Files{}
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			files[path.Join(Dir(r.Name, c.Name), "core", levelPinFile)] = text(levelPin(f.Namespace, why))
		}
	}
	return files
}
