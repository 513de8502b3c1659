package session

import (
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// responseTime is how much longer than the heartbeat interval a working connection may be
// silent. It covers a tick of the wheel and the round trip.
const responseTime = 2 * time.Second

// users lists the connections of each user.
type users struct {
	limit int // connections of one user; 0: no limit, and connections are not listed

	mu   sync.Mutex // guards the fields below
	of   map[string][]*Session
	peak shrink.Peak
}

func newUsers(limit int) *users { return &users{limit: limit, of: make(map[string][]*Session)} }

// enter adds a connection of a user. At the limit it replaces the connection that has been silent for longest,
// provided that its silence began before silentSince. The caller must end the evicted connection. If none can be
// replaced, ok is false and the new connection is not added.
func (u *users) enter(user string, s *Session, silentSince time.Time) (evicted *Session, ok bool) {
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

	quietest := 0
	for i, other := range list {
		if other.beat.HeardUntil() < list[quietest].beat.HeardUntil() {
			quietest = i
		}
	}

	evicted = list[quietest]
	if evicted.beat.HeardUntil() >= steady.Nano(silentSince) {
		return nil, false
	}
	list[quietest] = s
	return evicted, true
}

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
		shrink.Delete(&u.of, &u.peak, user)
	default:
		u.of[user] = slices.Delete(list, at, at+1)
	}
}

// sessionOf returns the user's session with this id, or nil.
func (u *users) sessionOf(user, id string) *Session {
	u.mu.Lock()
	list := slices.Clone(u.of[user])
	u.mu.Unlock()

	for _, other := range list {
		if id != "" && other.name() == id {
			return other
		}
	}
	return nil
}

func (s *Session) name() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}
