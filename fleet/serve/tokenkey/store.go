// Package tokenkey keeps the keys for chat tokens in the key folder of a machine of "barrage serve", and rotates them.
// Every step of a rotation raises their version. Machines copy the highest version from each other.
package tokenkey

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// Files in the key folder.
const (
	PrivateFile  = "tokens.key"
	PublicFile   = "tokens.pub"
	rotationFile = "tokens.json" // missing before the first rotation
)

// A Rotation is the content of rotationFile.
type Rotation struct {
	Version int64    `json:"version"`
	Removed []string `json:"removed,omitempty"` // fingerprints of the keys that the last rotation has removed
}

// Keys are one version of the files.
type Keys struct {
	Rotation

	Public  []byte `json:"public"`            // the accepted keys, the newest last
	Private []byte `json:"private,omitempty"` // only core machines have it
}

// Fingerprints returns those of the accepted keys, the newest last.
func (k Keys) Fingerprints() (fingerprints []string, _ error) {
	found, _, err := keys.ParseFile(k.Public, token.EdDSA)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", PublicFile, err)
	}
	for _, material := range found {
		fingerprints = append(fingerprints, keys.Key{Material: material}.Fingerprint())
	}
	return fingerprints, nil
}

// A Store is the only writer of the files while the server runs. Its methods are safe for concurrent use.
type Store struct {
	// Set by NewStore, never changed.
	dir        string
	hasPrivate bool
	changed    chan struct{}

	mu   sync.Mutex // guards the files, and the field below
	next []byte     // the private key that Add has created, until Switch
}

// NewStore returns the store of a key folder. hasPrivate is true on a core machine.
func NewStore(dir string, hasPrivate bool) *Store {
	return &Store{dir: dir, hasPrivate: hasPrivate, changed: make(chan struct{}, 1)}
}

// Changed returns a channel that receives a value after the accepted keys have been written.
func (s *Store) Changed() <-chan struct{} { return s.changed }

// Read returns the keys.
func (s *Store) Read() (Keys, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read()
}

func (s *Store) read() (k Keys, err error) {
	if k.Rotation, err = s.readRotation(); err != nil {
		return k, err
	}
	if k.Public, err = os.ReadFile(s.path(PublicFile)); err != nil || !s.hasPrivate {
		return k, err
	}
	k.Private, err = os.ReadFile(s.path(PrivateFile))
	return k, err
}

func (s *Store) readRotation() (rotation Rotation, _ error) {
	text, err := os.ReadFile(s.path(rotationFile))
	if errors.Is(err, fs.ErrNotExist) {
		return rotation, nil
	}
	if err != nil {
		return rotation, err
	}

	if err := json.Unmarshal(text, &rotation); err != nil {
		return rotation, fmt.Errorf("%s is damaged; delete it: %w", s.path(rotationFile), err)
	}
	return rotation, nil
}

// Adopt takes the keys of a core machine if they are newer. An edge machine also takes the same version again, because
// an operator may have edited the file on the core machines.
func (s *Store) Adopt(offered Keys) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	own, err := s.readRotation()
	if err != nil || offered.Version < own.Version || offered.Version == own.Version && s.hasPrivate {
		return err
	}
	if _, err := offered.Fingerprints(); err != nil {
		return err
	}

	if s.hasPrivate {
		if _, err := bundle.ParsePrivateKey(offered.Private); err != nil {
			return fmt.Errorf("%s: %w", PrivateFile, err)
		}
		if err := durable.Write(s.path(PrivateFile), 0o600, offered.Private); err != nil {
			return err
		}
	}
	if err := s.writePublic(offered.Public); err != nil || offered.Version == own.Version {
		return err
	}

	// The version comes last, so that a machine that crashes before this copies the keys again.
	return s.writeRotation(offered.Rotation)
}

func (s *Store) writePublic(text []byte) error {
	if present, err := os.ReadFile(s.path(PublicFile)); err == nil && bytes.Equal(present, text) {
		return nil
	}
	if err := durable.Write(s.path(PublicFile), 0o600, text); err != nil {
		return err
	}

	select {
	case s.changed <- struct{}{}:
	default: // an earlier change is still waiting
	}
	return nil
}

func (s *Store) writeRotation(rotation Rotation) error {
	text, err := json.Marshal(rotation)
	if err != nil {
		return err
	}
	return durable.Write(s.path(rotationFile), 0o600, text, []byte("\n"))
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }
