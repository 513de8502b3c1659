package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/token"
)

// A receiver counts the messages that a webhook delivers.
type receiver struct{ messages atomic.Int64 }

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	r.messages.Add(int64(bytes.Count(body, []byte(`"message.published"`))))
}

// await waits until n messages have arrived.
func (r *receiver) await(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	return rig.Retry(ctx, func() error {
		if got := r.messages.Load(); got < int64(n) {
			return fmt.Errorf("the webhook has delivered %d of %d messages", got, n)
		}
		return nil
	})
}

// startWebhook starts a federation process that reads all messages from the leader, and posts them.
func (c *cluster) startWebhook(t rig.T) *receiver {
	r := &receiver{}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)

	writeFile := func(name, content string) string {
		path := filepath.Join(c.Dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatalf("set up a webhook: %v", err)
		}
		return path
	}

	api := rig.FreeAddress(t)
	ops := rig.FreeAddress(t)
	rig.Launch(t, rig.NewProcess(t, "f1", c.Program, ops, "federation", "--core", c.Addresses[0], "--tls", c.FederationDir,
		"--listen", api, "--ops-listen", ops, "--auth-keys", "EdDSA:"+c.PublicKeyFile,
		"--webhooks-secret", writeFile("webhooks.secret", rand.Text()+rand.Text()), "--webhooks-loopback"))

	admin := writeFile("admin.token", c.Sign(t, "bench", token.Claims{Admin: "admin"}))
	rig.Eventually(t, t.Context(), "set a webhook", func() error { // a new cluster may not have reached its level yet
		out, err := rig.CLI{Program: c.Program}.TryLocal(t, "webhook", "set", "bench", server.URL,
			"--events", "message.published", "--api", "http://"+api, "--token-file", admin)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return r
}
