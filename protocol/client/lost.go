package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// The wait before a lost room is joined again doubles from rejoinMin to rejoinMax. The server
// does not say when a ban is lifted or a right is given, so trying is the only way to find out.
const (
	rejoinMin = time.Second
	rejoinMax = 15 * time.Second
)

// loseLocked removes a room that the client cannot stay in.
func (r *Room) loseLocked(err error) {
	if r.gone {
		return
	}

	// If Join is still waiting, it returns the error, and no callback is needed. But if OnState has already
	// reported Rejoining, it must also report that the attempts have ended.
	if r.joinResult == nil || r.state.Rejoining {
		r.reportStateLocked(r.lostStateLocked(err))
	}
	if r.joinResult != nil {
		r.joinResult <- err
		r.joinResult = nil
	}
	r.removeLocked()
}

func (r *Room) lostStateLocked(err error) RoomState {
	s := RoomState{User: r.c.user, Err: err}
	s.Reset = r.viewer.enter(s)
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		s.Sanction = toSanction(e.Sanction)
	}
	return s
}

// shutOutLocked handles a join that was refused permanently on conn, or the removal of the user from the room.
// With JoinOptions.Rejoin the client keeps trying if the cause is a ban or a missing right, because those can end.
func (r *Room) shutOutLocked(conn *connection, e *protocol.Error) {
	if r.owner != nil && r.owner != conn { // a move: the old connection is still in the room
		r.c.sendLeaveLocked(r.owner, r.name, nil)
	}
	r.owner = nil

	causeCanEnd := e.Code == protocol.Banned || e.Code == protocol.Forbidden
	if !r.rejoin || !causeCanEnd {
		r.loseLocked(e)
		return
	}

	// Report the state only when it changes, not after every refused attempt.
	prev := r.state
	next := r.lostStateLocked(e)
	next.Rejoining = true
	if !errors.Is(prev.Err, e) || prev.Sanction != next.Sanction || prev.User != next.User {
		r.reportStateLocked(next)
	}

	// The wait is shortened at random, because one policy can shut out a whole audience.
	longest := min(rejoinMin<<min(r.rejoinRefusals, 4), rejoinMax)
	wait := within(longest*3/4, longest, r.c.cfg.Rand)
	if e.RetryAfter > 0 && e.RetryAfter < wait.Milliseconds() {
		wait = time.Duration(e.RetryAfter) * time.Millisecond
	}

	r.rejoinRefusals++
	r.tries = 0
	r.retryAt = time.Now().Add(wait)
	r.c.wake()
}

// rejoinAllLocked tries the lost rooms at once, because the client has a new token.
func (c *Client) rejoinAllLocked() {
	for _, r := range c.rooms {
		if r.state.Rejoining {
			r.rejoinRefusals = 0
			r.sendJoinLocked()
		}
	}
}

// lostError returns why the room is lost while it waits to be joined again, and else nil.
func (r *Room) lostError() error {
	if !r.rejoin {
		return nil
	}
	if s := r.State(); s.Rejoining {
		return fmt.Errorf("publish to %s: %w", r.name, s.Err)
	}
	return nil
}
