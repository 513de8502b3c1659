package e2e

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestCompressionWithRealClients runs Chromium and the package ws through nginx.
func TestCompressionWithRealClients(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	d := startDev(t)
	d.moderator(t)
	script(t, node, "compression.mjs", startNginx(t, d.pages[0]))
}
