// Package tokenkey keeps the keys for chat tokens and for admin tokens in the key folder of a machine of "barrage serve", and rotates them.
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

	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// Files in the key folder, for chat tokens.
const (
	PrivateFile = "tokens.key"
	PublicFile  = "tokens.pub"
)

// A Purpose is what a key signs. It is also the name of its files.
type Purpose string

// The purposes.
const (
	Chat  Purpose = "tokens"
	Admin Purpose = "admin" // console links, and other tokens for the admin API
)

// PrivateFile returns the name of the file with the key that signs.
func (p Purpose) PrivateFile() string { return string(p) + ".key" }

// PublicFile returns the name of the file with the accepted keys.
func (p Purpose) PublicFile() string { return string(p) + ".pub" }

// RotateCommand returns the command that begins a rotation.
func (p Purpose) RotateCommand() string {
	if p == Admin {
		return "barrage serve rotate-key --console"
	}
	return "barrage serve rotate-key"
}

// rotationFile is missing before the first rotation.
func (p Purpose) rotationFile() string { return string(p) + ".json" }

// A Rotation is the content of a key's rotation file.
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
	found, _, err := keys.ParseFile(k.Public, keys.Auto)
	if err != nil {
		return nil, fmt.Errorf("read the accepted keys: %w", err)
	}
	for _, material := range found {
		fingerprints = append(fingerprints, keys.Key{Material: material}.Fingerprint())
	}
	return fingerprints, nil
}

// Open returns the fingerprints of the keys while a rotation has begun and is not finished. Otherwise it returns nil.
func (k Keys) Open() []string {
	accepted, _ := k.Fingerprints() // a damaged file has none
	if k.Version == 0 || len(k.Removed) > 0 || len(accepted) < 2 {
		return nil
	}
	return accepted
}

// Algorithm returns that of the newest key, or "" if the file is damaged.
func (k Keys) Algorithm() string {
	found, _, err := keys.ParseFile(k.Public, keys.Auto)
	if err != nil {
		return ""
	}
	algorithm, _ := token.AlgorithmOf(found[len(found)-1]) // ParseFile has checked it
	return algorithm
}

// A Store is the only writer of the files while the server runs. Its methods are safe for concurrent use.
type Store struct {
	// Set by NewStore, never changed.
	dir        string
	purpose    Purpose
	hasPrivate bool
	changed    chan struct{}

	mu   sync.Mutex // guards the files, and the field below
	next []byte     // the private key that Add has created, until Switch
}

// NewStore returns the store of a key folder. hasPrivate is true on a core machine.
func NewStore(dir string, purpose Purpose, hasPrivate bool) *Store {
	return &Store{dir: dir, purpose: purpose, hasPrivate: hasPrivate, changed: make(chan struct{}, 1)}
}

// Purpose returns what the keys sign.
func (s *Store) Purpose() Purpose { return s.purpose }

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
	if k.Public, err = os.ReadFile(s.path(s.purpose.PublicFile())); err != nil || !s.hasPrivate {
		return k, err
	}
	k.Private, err = os.ReadFile(s.path(s.purpose.PrivateFile()))
	return k, err
}

func (s *Store) readRotation() (rotation Rotation, _ error) {
	text, err := os.ReadFile(s.path(s.purpose.rotationFile()))
	if errors.Is(err, fs.ErrNotExist) {
		return rotation, nil
	}
	if err != nil {
		return rotation, err
	}

	if err := json.Unmarshal(text, &rotation); err != nil {
		return rotation, fmt.Errorf("%s is damaged; delete it: %w", s.path(s.purpose.rotationFile()), err)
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
		if _, err := parsePrivate(offered.Private); err != nil {
			return fmt.Errorf("%s: %w", s.purpose.PrivateFile(), err)
		}
		if err := durable.Write(s.path(s.purpose.PrivateFile()), 0o600, offered.Private); err != nil {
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
	if present, err := os.ReadFile(s.path(s.purpose.PublicFile())); err == nil && bytes.Equal(present, text) {
		return nil
	}
	if err := durable.Write(s.path(s.purpose.PublicFile()), 0o600, text); err != nil {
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
	return durable.Write(s.path(s.purpose.rotationFile()), 0o600, text, []byte("\n"))
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }
