package e2e

import (
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestStreamSite starts docs/examples/stream-site with its one command, and drives it and the console in Chromium
// through a raid. If BARRAGE_SITE_SCREENSHOTS names a folder by its absolute path, it writes pictures there.
func TestStreamSite(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	need.NPM(t, sdkDir)
	script(t, node, "stream-site.mjs", rig.Binary(t))
}
