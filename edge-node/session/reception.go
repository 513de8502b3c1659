package session

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// sendOnWait bounds the wait of a new client that is sent to another edge. Clients read 0 as "use your own backoff".
	sendOnWait = 100 * time.Millisecond
	// returnWindow is the shortest time for which a refused client is remembered; the longest is three times that. It exceeds
	// the SDKs' longest backoff, and ends before their next attempt to return to their home region, after five minutes.
	returnWindow = time.Minute
	// maxRefusedClients bounds the clients that are remembered in one window, to about 2 MB.
	maxRefusedClients = 100_000
)

// A reception is the answer to connect, as far as it depends on core (docs/reference/protocol.md, section 9.1).
type reception int

const (
	serveNormally     reception = iota
	serveDisconnected           // the client has nowhere better to go
	serveAndSendOn              // the client may read here while it looks for another edge
	refuseDisconnected
)

func errDisconnectedFromCore() *protocol.Error {
	return protocol.Errorf(protocol.CloseCutOff, "this edge is disconnected from core; connect to another one")
}

// chooseReception decides how to answer a client. previous describes its last connection.
func (s *Session) chooseReception(c *wire.Connect, previous resume) reception {
	srv := s.srv
	disconnected := srv.isDisconnectedFromCore()
	starting := srv.Core.Unreached() > 0
	isProbe := c.GetHeartbeat().GetTrialMs() > 0

	switch {
	case c.GetIfCutOff() == protocol.RefuseIfCutOff && (disconnected || starting):
		return refuseDisconnected
	case !disconnected:
		return serveNormally
	case isProbe || !srv.mayHaveAlternative(s.udp):
		return serveDisconnected
	case c.GetIfCutOff() == protocol.AcceptIfCutOff || previous.session == "":
		return serveAndSendOn
	}

	// SDKs up to 0.4.0 do not say whether their last connection still works, and they give it up for any edge that accepts
	// them. So they are refused once. If they come back, they have found nothing better.
	wasHere := previous.edge == uint32(srv.Core.Incarnation())
	if !wasHere && srv.refused.add(previous.session, time.Now()) {
		return refuseDisconnected
	}
	return serveDisconnected
}

// refusedClients remembers the clients that were refused recently, by the id of their previous session.
type refusedClients struct {
	mu       sync.Mutex // guards the fields below
	since    time.Time  // the start of the current window
	current  map[uint64]struct{}
	previous map[uint64]struct{}
}

// Clients choose the length of the ids, so only hashes are stored.
var sessionIDSeed = maphash.MakeSeed()

// add remembers a client. It returns false if the client is known already, or if there is no space for it.
func (r *refusedClients) add(sessionID string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if age := now.Sub(r.since); age >= returnWindow {
		r.previous = r.current
		if age >= 2*returnWindow {
			r.previous = nil
		}
		r.current = map[uint64]struct{}{}
		r.since = now
	}

	key := maphash.String(sessionIDSeed, sessionID)
	_, inCurrent := r.current[key]
	_, inPrevious := r.previous[key]
	if inCurrent || inPrevious || len(r.current) >= maxRefusedClients {
		return false
	}

	r.current[key] = struct{}{}
	return true
}
