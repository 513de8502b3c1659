package change

import (
	"path"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/render"
)

// config returns the ConfigMap with a workload's settings; nil if it has none.
func (f *folder) config(workload object) object {
	volumes, _ := at(workload, "spec", "template", "spec", "volumes").([]any)
	for _, v := range volumes {
		if text(v, "name") == "config" {
			return f.objects["ConfigMap/"+text(v, "configMap", "name")]
		}
	}
	return nil
}

// readConfigs finds the ConfigMaps that each part's pods may still use. workloads has one of each part.
func (f *folder) readConfigs(files render.Files, workloads map[string]object) error {
	f.configs = map[string][]object{}
	for part, workload := range workloads {
		if current := f.config(workload); current != nil {
			f.configs[part] = []object{current}
		}
	}

	for _, name := range sortedKeys(within(files, f.dir)) {
		if !strings.HasPrefix(path.Base(name), render.PreviousConfig) {
			continue
		}

		var o object
		if err := yaml.Unmarshal(files[name], &o); err != nil {
			return err
		}
		part := path.Base(path.Dir(name))
		f.configs[part] = append(f.configs[part], o)
	}
	return nil
}
