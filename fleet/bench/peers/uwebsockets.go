package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/fleet/bench/lean"
)

// measureUWebSockets measures fan-out over WebSocket.
func measureUWebSockets(ctx context.Context, o options) (Result, error) {
	result := Result{Peer: "uWebSockets", Note: "no order across publishers, no history, no acknowledgement"}
	bun := filepath.Join(o.bun, "node_modules", ".bin", "bun")
	version, err := exec.CommandContext(ctx, bun, "--version").Output()
	if err != nil {
		return result, fmt.Errorf("%w: run npm ci in the folder that --bun names", err)
	}
	result.Version = "in Bun " + strings.TrimSpace(string(version))

	s, err := startOne(ctx, "uwebsockets", serverConfig{TLS: o.tls, Command: []string{bun, filepath.Join(o.bun, "server.ts")}})
	if err != nil {
		return result, err
	}
	defer s.stop()

	err = fanout(ctx, o, dialect{
		op:    lean.OpText,
		hello: func(room string) []byte { return fmt.Appendf(nil, `{"room":%q}`, room) },
		ready: []byte(`"joined"`),
		publish: func(room string, text []byte) []byte {
			return fmt.Appendf(nil, `{"room":%q,"text":%s}`, room, quote(text))
		},
	}, []*process{s}, &result)
	return result, err
}
