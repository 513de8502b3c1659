//go:build linux

package addons

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Templates call methods by name, so the compiler does not notice when one is gone.
func TestTemplatesGetWhatTheyName(t *testing.T) {
	lab, err := plan.New([]string{"eu", "us"}, 2)
	if err != nil {
		t.Fatal(err)
	}
	dns, err := DNS(lab.Regions[0], "dns:v1")
	if err != nil {
		t.Fatal(err)
	}
	objects := string(dns)
	for _, want := range []string{"clusterIP: 10.151.0.10", "example.com:1053", "forward . 10.200.0.1"} {
		if !strings.Contains(objects, want) {
			t.Errorf("no %q in\n%s", want, objects)
		}
	}
}
