package session

import (
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// answerTime is how much longer than the heartbeat interval a working connection may be
// silent. It covers a tick of the wheel and the round trip.
const answerTime = 2 * time.Second

// users lists the connections of each user.
type users struct {
	limit int // connections of one user; 0: no limit, and of stays empty

	mu sync.Mutex // guards the field below
	of map[string][]*Session
}

func newUsers(limit int) *users { return &users{limit: limit, of: make(map[string][]*Session)} }

// enter adds a connection of a user. At the limit it replaces the connection that has
// been silent for longest, if its heardUntil is earlier than the argument before. The
// caller must end that connection. If there is no such connection, ok is false and the
// new connection is not added.
func (u *users) enter(user string, s *Session, before time.Time) (gone *Session, ok bool) {
	if u.limit <= 0 {
		return nil, true
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	list := u.of[user]
	if len(list) < u.limit {
		u.of[user] = append(list, s)
		return nil, true
	}
	at := 0
	for i, other := range list {
		if other.heardUntil() < list[at].heardUntil() {
			at = i
		}
	}
	if gone = list[at]; gone.heardUntil() >= steady.Nano(before) {
		return nil, false
	}
	list[at] = s
	return gone, true
}

// heardUntil returns the time of the client's last frame, plus the extra silence that this
// client is allowed. The connection with the lowest value is replaced first.
func (s *Session) heardUntil() int64 { return s.seen.Load() + s.longer.Load() }

// leave removes a connection, unless enter has replaced it already.
func (u *users) leave(user string, s *Session) {
	if u.limit <= 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	list := u.of[user]
	at := slices.Index(list, s)
	switch {
	case at < 0:
	case len(list) == 1:
		delete(u.of, user)
	default:
		u.of[user] = slices.Delete(list, at, at+1)
	}
}
