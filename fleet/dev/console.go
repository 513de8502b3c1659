package dev

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	regions "github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// consoleOffset is how much higher the console's port is than that of the first page.
const consoleOffset = 2

// startConsole runs a federation process inside this process, and stores the link to its console.
func (f *federation) startConsole(ctx context.Context) error {
	dir := filepath.Join(f.cfg.Data, "federation")
	certificate, err := f.ca.Issue(pki.Federation, "dev", []string{"127.0.0.1"}, certificateLife)
	if err != nil {
		return err
	}
	if err := certificate.Write(dir); err != nil {
		return err
	}

	publicKeyPath := filepath.Join(dir, "admin.pub")
	key, err := newAdminKey(publicKeyPath)
	if err != nil {
		return err
	}

	cfg := regions.Default()
	cfg.Name = "dev"
	cfg.Region = f.sites[0].region
	cfg.TLS = dir
	cfg.Core = nil
	cfg.Auth.Keys = []string{token.EdDSA + ":" + publicKeyPath}
	cfg.Outbound = f.cfg.Outbound
	cfg.Webhooks = webhook.Config{Secret: filepath.Join(dir, "webhooks.secret"), Private: true, Loopback: true}

	// The keys of webhooks are derived from this secret. It stays the same after a restart,
	// because receivers know the keys.
	if err := stack.EnsureSecret(cfg.Webhooks.Secret); err != nil {
		return err
	}

	cfg.Listen, err = addToPort(f.cfg.HTTP, consoleOffset)
	if err != nil {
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

	service, err := f.stack.StartConsole(ctx, cfg, status, f.log.With("federation", cfg.Name))
	if err != nil {
		return err
	}

	f.consoleURL = "http://" + service.Addr().String()
	f.signInLink, err = stack.SignInLink(f.consoleURL, "you", key, certificateLife)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(f.operatorDir(), stack.ConsoleLink), []byte(f.signInLink+"\n"), 0o600)
}

// newAdminKey returns a key that lasts for this run, and writes its public key.
func newAdminKey(publicKeyPath string) (any, error) {
	private, publicKey, err := token.NewKey(token.EdDSA)
	if err != nil {
		return nil, err
	}
	key, _, err := token.ParsePrivate(private)
	if err != nil {
		return nil, err
	}
	return key, os.WriteFile(publicKeyPath, publicKey, 0o600)
}
