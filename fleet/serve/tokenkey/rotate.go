package tokenkey

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// A Step is one of the three changes of a rotation. Each must have reached all edges before the next one is safe.
type Step string

// The steps, in their order.
const (
	Add    Step = "add"    // accept a new key too
	Switch Step = "switch" // sign with it
	Remove Step = "remove" // accept no other key
)

// Apply takes a step on a core machine. An interrupted rotation can begin again with Add, and a repeated step changes
// nothing. algorithm is that of the key that Add creates; empty: that of the newest key.
func (s *Store) Apply(step Step, algorithm string, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	present, err := s.read()
	if err != nil {
		return err
	}
	accepted, err := present.Fingerprints()
	if err != nil {
		return err
	}

	// With the time in the version, two machines that take a step at once do not give different keys the same version.
	// Each step writes the version first, so that no change stays on this machine alone after a crash.
	rotation := Rotation{Version: max(present.Version+1, now.UnixMilli())}
	switch step {
	case Add:
		return s.add(present, accepted, cmp.Or(algorithm, present.Algorithm()), rotation)
	case Switch:
		return s.switchToNext(present, accepted, rotation)
	case Remove:
		return s.removeOthers(present, accepted, rotation)
	}
	return fmt.Errorf("unknown step %.40q; upgrade this machine", step)
}

func (s *Store) add(present Keys, accepted []string, algorithm string, rotation Rotation) error {
	// The back end may have the new key already, so a second one would lock it out at the end of the rotation.
	hasNewKey := isNewest(s.next, accepted) || present.HasSwitched()
	if hasNewKey && algorithm == present.Algorithm() {
		return nil
	}
	if err := CheckAlgorithm(algorithm); err != nil {
		return err
	}
	if len(accepted) >= token.MaxTried {
		return fmt.Errorf("%s has too many keys; delete those that are not used", s.path(s.purpose.PublicFile()))
	}

	private, public, err := token.NewKey(algorithm)
	if err != nil {
		return err
	}
	if err := s.writeRotation(rotation); err != nil {
		return err
	}

	s.next = private
	return s.writePublic(slices.Concat(present.Public, []byte("\n"), public))
}

// HasSwitched reports whether a rotation is open, and its new key signs. It needs the private key.
func (k Keys) HasSwitched() bool {
	open := k.Open()
	return open != nil && isNewest(k.Private, open)
}

func (s *Store) switchToNext(present Keys, accepted []string, rotation Rotation) error {
	if present.HasSwitched() {
		return nil
	}
	if !isNewest(s.next, accepted) {
		return errors.New("the server has restarted, or another rotation has begun; repeat this command")
	}
	if err := s.writeRotation(rotation); err != nil {
		return err
	}
	if err := durable.Write(s.path(s.purpose.PrivateFile()), 0o600, s.next); err != nil {
		return err
	}

	s.next = nil
	return nil
}

func (s *Store) removeOthers(present Keys, accepted []string, rotation Rotation) error {
	switch {
	case len(accepted) == 1 && len(present.Removed) > 0:
		return nil // this step is repeated
	case len(accepted) == 1 || !isNewest(present.Private, accepted):
		return fmt.Errorf("there is no new key yet; run %s without --finish first", s.purpose.RotateCommand())
	}

	public, err := publicHalf(present.Private)
	if err != nil {
		return err
	}

	newest := accepted[len(accepted)-1]
	rotation.Removed = slices.DeleteFunc(accepted, func(fingerprint string) bool { return fingerprint == newest })
	if err := s.writeRotation(rotation); err != nil {
		return err
	}
	return s.writePublic(public)
}

// isNewest reports whether a private key belongs to the last of the accepted keys.
func isNewest(private []byte, accepted []string) bool {
	key, err := parsePrivate(private)
	return err == nil && keys.Key{Material: key.Public()}.Fingerprint() == accepted[len(accepted)-1]
}
