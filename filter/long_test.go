//go:build !race

package filter_test

import "testing"

// The engines are compared on a million messages. That takes a minute, and would take ten
// under the race detector.
func TestLongEnginesFindWhatTheReferenceFinds(t *testing.T) {
	if testing.Short() {
		t.Skip("a million messages take a minute")
	}
	compareEngines(t, 2, 1_000_000)
}
