package e2e

import "testing"

// TestCompressionWithRealClients runs Chromium and the package ws through nginx.
func TestCompressionWithRealClients(t *testing.T) {
	node := browser(t)
	d := startDev(t)
	d.moderator(t)
	script(t, node, "compression.mjs", startNginx(t, d.pages[0]))
}
