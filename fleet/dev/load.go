package dev

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// CheckFiles loads what a start loads. It opens no listener, contacts nobody and writes nothing.
func (c Config) CheckFiles() (warnings []string, err error) {
	return preflight.Warnings(func(log *slog.Logger) error {
		for flag, address := range map[string]string{"--http": c.HTTP, "--tcp": c.TCP, "--quic": c.QUIC} {
			if err := preflight.Ports(address); err != nil {
				return fmt.Errorf("%s: %w", flag, err)
			}
		}

		_, networkErr := c.Outbound.Load()
		return errors.Join(c.checkData(), networkErr, c.Admission.Check(), rules.Config{Hook: c.Hook}.Check(log))
	})
}

func (c Config) checkData() error {
	if c.Data == "" {
		return nil
	}
	err := preflight.WritableDir(c.Data)
	if err == nil {
		_, err = pki.LoadCA(filepath.Join(c.Data, folderCA))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("--data: %w", err)
	}
	return nil
}
