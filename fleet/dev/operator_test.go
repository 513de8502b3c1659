package dev

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

func TestEdgesTrustTheOperatorsFilterKey(t *testing.T) {
	for name, change := range map[string]func(path string) error{
		"deleted": os.Remove,
		"replaced": func(path string) error {
			ownKey := filepath.Join(filepath.Dir(path), "own.key")
			if _, err := stack.EnsureKey(ownKey); err != nil {
				return err
			}
			return os.Rename(ownKey, path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			succeed := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}

			dir := t.TempDir()
			keyPath := filepath.Join(dir, stack.FilterKey)
			ca, err := pki.NewCA(cluster, time.Now())
			succeed(err)
			succeed(makeOperator(ca, dir, time.Hour))

			succeed(change(keyPath))
			succeed(makeOperator(ca, dir, time.Hour))

			key, err := stack.ReadKey(keyPath)
			succeed(err)
			want, err := bundle.MarshalPublicKey(key.Public().(ed25519.PublicKey))
			succeed(err)
			got, err := os.ReadFile(stack.PublicPath(keyPath))
			succeed(err)
			if !bytes.Equal(got, want) {
				t.Errorf("got the public key %q, want %q", got, want)
			}
		})
	}
}
