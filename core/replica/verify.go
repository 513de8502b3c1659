package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
)

// verify checks the part of a state that the machine does not load.
func (s *Shard) verify(r machine.Reader) error {
	if m, ok := s.machine.(machine.Verifying); ok {
		return store.WrapCorruption(m.Verify(r))
	}
	return nil
}

// verifyInBackground verifies the state once, while the shard already serves, and stops the node if it is damaged.
// Every other read checks what it gets, so nothing damaged is served meanwhile.
func (s *Shard) verifyInBackground(ctx context.Context) {
	state := s.Freeze(ctx)
	err := errors.Join(state.Verify(), state.Close())
	if ctx.Err() == nil {
		s.noteVerified(err)
	}
}

// verifyBeforeSending verifies a state for a peer, unless verifyInBackground has already finished.
func (s *Shard) verifyBeforeSending(r machine.Reader) error {
	if s.verified.Load() {
		return nil
	}
	err := s.verify(r)
	s.noteVerified(err)
	return err
}

// noteVerified takes the result of verifying this node's own state.
func (s *Shard) noteVerified(err error) {
	s.verified.Store(err == nil)
	if err != nil {
		s.node.fatal(fmt.Errorf("verify the state of shard %d: %w", s.id, err))
	}
}
