package render

import (
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// Operators upgrade the command before the image, and a process refuses keys that it does not know.
func TestReleasedFleetFilesGiveOnlyReleasedKeys(t *testing.T) {
	released, err := os.ReadFile("../../../docs/released/configuration.txt")
	if err != nil {
		t.Fatal(err)
	}
	var check func(prefix string, section object)
	check = func(prefix string, section object) {
		for name, value := range section {
			if inner, ok := value.(object); ok {
				check(prefix+name+".", inner)
			} else if !strings.Contains(strings.ReplaceAll(string(released), "[]", ""), prefix+name+" ") {
				t.Errorf("the last release refuses %s", prefix+name)
			}
		}
	}
	for _, s := range append(AllSettings(fleet(t, "edge:", "edge:\n  tls: false")), AllSettings(optional(t))...) {
		var conf object
		if err := yaml.Unmarshal(s.File, &conf); err != nil || len(conf) == 0 {
			t.Fatal(s.Part, err)
		}
		check(strings.Replace(s.Part, "edge", "edge-node", 1)+": ", conf)
	}
}
