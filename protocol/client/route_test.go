package client

import (
	"slices"
	"testing"
)

// An endpoint from a server is used only if it is as secure as the configured ones, and
// over UDP only if a configured one uses UDP.
func TestLearntEndpointsFitTheConfiguredOnes(t *testing.T) {
	learnt := []string{"ws://b", "wss://b", "quic://b", "https://b/v1/wt", ""}
	for configured, want := range map[string][]string{
		"ws://a":    {"ws://b", "wss://b", "ws://a"},
		"wss://a":   {"wss://b", "wss://a"},
		"quic://a":  {"wss://b", "quic://b", "https://b/v1/wt", "quic://a"},
		"https://a": {"wss://b", "quic://b", "https://b/v1/wt", "https://a"},
	} {
		r := newRoutes([]string{configured})
		r.prefer(learnt...)
		if !slices.Equal(r.urls, want) {
			t.Errorf("%s: %v; want %v", configured, r.urls, want)
		}
	}
}
