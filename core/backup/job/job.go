// Package job takes a backup from a running node, and restores backups into a data directory. The commands and
// "barrage serve" share it.
package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// A Reporter shows a job's warnings and progress to the operator.
type Reporter interface {
	Warnf(format string, args ...any)
	// Progressf replaces the previous line of progress. An empty format removes it.
	Progressf(format string, args ...any)
}

// NewSources returns an empty set of sources. identityFile has the keys that decrypt them; empty: there are none.
func NewSources(identityFile, scratch string, network *outbound.Network, stdin io.Reader, reporter Reporter) (*restore.Sources, error) {
	sources := &restore.Sources{Scratch: scratch, Network: network, Stdin: stdin, Log: slog.New(warningHandler{reporter})}
	if identityFile == "" {
		return sources, nil
	}
	if strings.HasPrefix(identityFile, "AGE-SECRET-KEY-") {
		return nil, ops.Usagef("--identity: name the file that has the secret key, not the key itself")
	}

	text, err := ReadText(identityFile)
	if err == nil {
		sources.Identities, err = location.ParseIdentities(text)
	}
	if err != nil {
		return nil, ops.Usagef("--identity: %v", err)
	}
	return sources, nil
}

// maxTextFile bounds a file that a flag names, in bytes. It has space for 100,000 users to erase.
const maxTextFile = 32 << 20

// ReadText reads a file however an editor has saved it.
func ReadText(path string) (string, error) {
	text, err := textfile.ReadFile(path, maxTextFile)
	if err == nil {
		text, _, err = textfile.Decode(text)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), err
}

// InScratch calls f with a temporary folder in parent, or in the system's place for such folders.
func InScratch(parent string, f func(dir string) error) error {
	dir, err := os.MkdirTemp(parent, "barrage-scratch-")
	if err != nil {
		return err
	}
	return explainFull(errors.Join(f(dir), os.RemoveAll(dir)))
}

// explainFull adds the remedy to the error of a full disk.
func explainFull(err error) error {
	// The store reports some errors only as text.
	if strings.Contains(fmt.Sprint(err), syscall.ENOSPC.Error()) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w; the disk is full: free some space, or choose another place. No earlier data or backup has changed", err)
	}
	return err
}

// warningHandler is a slog.Handler that prints the replicas' warnings as the job's. Their errors are also returned, so it
// leaves those out.
type warningHandler struct{ reporter Reporter }

func (warningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level == slog.LevelWarn
}
func (w warningHandler) WithAttrs([]slog.Attr) slog.Handler { return w }
func (w warningHandler) WithGroup(string) slog.Handler      { return w }

func (w warningHandler) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	for a := range r.Attrs {
		text += ", " + a.String()
	}
	w.reporter.Warnf("%s", text)
	return nil
}
