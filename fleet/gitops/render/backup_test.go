package render

import (
	"bytes"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBackupsChangeOnlyTheirCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	const common = "secrets: {certificates: cert-manager, issuer: barrage}\nflux: {pull: registry}\ncore:\n"
	before, own := render(t, fleet(t, "core:\n", common)), Files{}
	for name, content := range render(t, fleet(t, "core:\n", "backup: {cluster: eu-1, storage: 50GiB, node_selector: {pool: chat}}\n"+common)) {
		switch rest := strings.TrimPrefix(name, "clusters/eu/eu-1/"); {
		case rest == "barrage.yaml" || strings.HasPrefix(rest, "backup/"):
			own[name] = content
		case bytes.Equal(before[name], content) == (rest == "core/objects.yaml"):
			t.Errorf("%s: of the other parts, exactly the core of eu-1 must change", name)
		}
	}
	golden(t, "testdata/backup", own)
}
