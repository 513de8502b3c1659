package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/core/machine"
)

// verifyBurst is how many pairs verifyInBackground reads between two pauses.
const verifyBurst = 4096

// verify checks the part of a state that the machine does not load.
func (s *Shard) verify(r machine.Reader) error {
	if m, ok := s.machine.(machine.Verifying); ok {
		return storeError(m.Verify(r))
	}
	return nil
}

// verifyInBackground verifies the state once, while the shard already serves, and stops the node if it is damaged.
// Every other read checks what it gets, so nothing damaged is served meanwhile.
func (s *Shard) verifyInBackground(ctx context.Context) {
	r, closer := s.Reader()
	paced := &pacedReader{Reader: r, stop: ctx.Done(), since: time.Now()}
	if err := errors.Join(s.verify(paced), closer.Close()); ctx.Err() == nil {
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
	if s.verified.Store(err == nil); err != nil {
		s.node.fatal(fmt.Errorf("verify the state of shard %d: %w", s.id, err))
	}
}

// pacedReader pauses its scans for as long as they have worked, so they take at most half of a CPU and of the disk.
type pacedReader struct {
	machine.Reader
	stop  <-chan struct{}
	since time.Time // the end of the last pause
	pairs int
}

func (p *pacedReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	var stopped error
	err := p.Reader.Scan(lo, hi, reverse, func(key, value []byte) bool {
		if p.pairs++; p.pairs%verifyBurst == 0 {
			select {
			case <-p.stop:
				stopped = context.Canceled
				return false
			case <-time.After(time.Since(p.since)):
				p.since = time.Now()
			}
		}
		return visit(key, value)
	})
	return errors.Join(err, stopped)
}
