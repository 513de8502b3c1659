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

	p := &peerProtocol{joined: []byte(`"joined"`)}
	p.Op = lean.OpText
	p.Join = func(room, _ string, _ uint64) string { return fmt.Sprintf(`{"room":%q}`, room) }
	p.Publish = func(dst []byte, _ uint64, room string, text []byte) []byte {
		return fmt.Appendf(dst, `{"room":%q,"text":"%s"}`, room, text)
	}

	result.Report, err = fanout(ctx, o, p, []*process{s})
	return result, err
}
