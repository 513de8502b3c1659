package dev

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/golang-jwt/jwt/v5"

	regions "github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// consoleOffset is how much higher the console's port is than that of the first page.
const consoleOffset = 2

// startConsole runs a federation process inside this process until life ends, and
// stores the link to its console.
func (f *federation) startConsole(ctx, life context.Context) error {
	dir := filepath.Join(f.cfg.Data, "federation")
	certificate, err := f.ca.Issue(pki.Federation, "dev", []string{"127.0.0.1"}, certificateLife)
	if err != nil {
		return err
	}
	if err := certificate.Write(dir); err != nil {
		return err
	}
	public := filepath.Join(dir, "admin.pub")
	pass, err := adminToken(public)
	if err != nil {
		return err
	}
	cfg := regions.Default()
	cfg.Name, cfg.Region, cfg.TLS, cfg.Core = "dev", f.sites[0].region, dir, nil
	cfg.Auth.Keys = []string{token.EdDSA + ":" + public}
	cfg.Webhooks = webhook.Config{Secret: filepath.Join(dir, "webhooks.secret"), Private: true, Loopback: true}
	// The keys of webhooks are derived from this secret. It stays the same after a restart,
	// because receivers know the keys.
	if _, err := readOrCreate(cfg.Webhooks.Secret, func() ([]byte, error) { return []byte(rand.Text() + rand.Text() + "\n"), nil }); err != nil {
		return err
	}
	if cfg.Listen, err = addToPort(f.cfg.HTTP, consoleOffset); err != nil {
		return ops.Usagef("--http: %w", err)
	}
	if !isLoopback(cfg.Listen) { // its tokens must not cross a network without TLS
		_, port, _ := net.SplitHostPort(cfg.Listen) // cannot fail: addToPort has built the address
		cfg.Listen = net.JoinHostPort("127.0.0.1", port)
	}
	if err := checkFree(ctx, cfg.Listen, "--http"); err != nil {
		return fmt.Errorf("the console's address, next to the page's: %w", err)
	}
	for _, s := range f.sites {
		cfg.Core = append(cfg.Core, s.address)
	}
	var status *ops.Ops
	if f.demo != nil {
		status = f.demo.events
		for _, p := range f.demo.predictors {
			cfg.Predictors = append(cfg.Predictors, p.Addr().String())
		}
	} else if status, err = ops.Start(ops.Config{}, f.log); err != nil {
		return err
	}
	service, err := regions.Open(ctx, cfg, status, f.log.With("federation", cfg.Name))
	if err != nil {
		return err
	}
	f.console = fmt.Sprintf("http://%s/#token=%s", service.Addr(), pass)
	f.watch.Go(func() {
		if err := service.Run(life); err != nil {
			f.failed <- fmt.Errorf("console: %w", err)
		}
	})
	return os.WriteFile(filepath.Join(f.operatorDir(), fileConsole), []byte(f.console+"\n"), 0o600)
}

// adminToken creates a token for the user who started this process, and writes the
// public key that verifies it. The private key is discarded.
func adminToken(public string) (string, error) {
	private, verifies, err := token.NewKey(token.EdDSA)
	if err != nil {
		return "", err
	}
	key, _, err := token.ParsePrivate(private)
	if err != nil {
		return "", err
	}
	claims := token.Claims{Admin: "admin", RegisteredClaims: jwt.RegisteredClaims{
		Subject: "you", ExpiresAt: jwt.NewNumericDate(time.Now().Add(certificateLife)),
	}}
	signed, err := token.Sign(claims, token.EdDSA, key, "")
	if err != nil {
		return "", err
	}
	return signed, os.WriteFile(public, verifies, 0o600)
}
