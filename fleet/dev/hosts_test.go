package dev

import (
	"net/http"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// requestAs sends a request as a browser would if the name in host resolved to the server.
func requestAs(t *testing.T, host, address, path string) (status int, body string) {
	t.Helper()
	header := []string{"Host", host}
	if path == "/v1/ws" {
		header = append(header, "Origin", "http://"+host, "Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Version", "13",
			"Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==", "Sec-WebSocket-Protocol", "barrage.v1.json")
	}
	return request(t, http.MethodGet, "http://"+address+path, header...)
}

func TestUnknownHostIsRefusedOnEveryRoute(t *testing.T) {
	address := launch(t).hosts()[0]

	for _, path := range []string{"/", "/dev/token?user=ada&role=moderator", "/v1/ws", "/v1/tracks/video:1/comments", "/v1/rooms"} {
		status, body := requestAs(t, "site.example:8080", address, path)
		if status != http.StatusForbidden || !strings.Contains(body, "--hosts") {
			t.Errorf("%s: got %d %.100q, want 403 with the remedy", path, status, body)
		}
	}
}

func TestAccessTokenAllowsAnyHost(t *testing.T) {
	dev := launch(t, "--access-token-file", tempfile.Write(t, "secret", "open-sesame-42"))
	address := accessInAddress.FindStringSubmatch(dev.output())[1]

	if status, body := requestAs(t, "tunnel.example", address, "/dev/info"); status != http.StatusOK {
		t.Errorf("got %d %q, want 200", status, body)
	}
}

func TestLocalAndConfiguredHostsAreServed(t *testing.T) {
	address := launch(t, "--hosts", "Chat.example,*.tunnel.example").hosts()[0]

	for host, want := range map[string]int{
		"localhost:8080":            http.StatusOK,
		"LOCALHOST.":                http.StatusOK,
		"app.localhost":             http.StatusOK,
		"[::1]:8080":                http.StatusOK,
		"[::1]":                     http.StatusOK,
		"10.0.2.2:8080":             http.StatusOK,
		"laptop:8080":               http.StatusOK,
		"laptop.local":              http.StatusOK,
		"host.docker.internal:8080": http.StatusOK,
		"chat.example:443":          http.StatusOK,
		"a1.tunnel.example":         http.StatusOK,
		"www.chat.example":          http.StatusForbidden,
		"mytunnel.example":          http.StatusForbidden,
		"localhost.site.example":    http.StatusForbidden,
		"127.0.0.1.site.example":    http.StatusForbidden,
		"site.example.":             http.StatusForbidden,
	} {
		if status, _ := requestAs(t, host, address, "/dev/info"); status != want {
			t.Errorf("%s: got %d, want %d", host, status, want)
		}
	}
}

func TestHostsMustBeNames(t *testing.T) {
	for _, host := range []string{"https://chat.example", "chat.example:8080", "*", "a.*.example", ""} {
		cfg := Default()
		cfg.Hosts = []string{host}
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "--hosts") {
			t.Errorf("%q: got %v, want an error about --hosts", host, err)
		}
	}
}
