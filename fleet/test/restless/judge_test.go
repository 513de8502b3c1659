//go:build unix

package restless

import (
	"fmt"
	"strings"
)

// A page is what the app shows of a room.
type page struct {
	room string
	// seq is that of the last message or gap. It is 0 before the first one, and after a reset.
	seq uint64
	// shownTo is the account at the last check, unless the page was reset or opened since.
	shownTo account
	// restores is how often the cluster had been restored when the last message was published.
	restores int
	// owesGap is set after a reset that only a gap can justify.
	owesGap bool
	lines   []line // at the last check
}

// A judge checks the events of a driver against the steps so far.
type judge struct {
	account account
	pages   map[int]*page
	online  string // the user of the client's latest connection
	closed  bool   // the client has stopped

	cleared  map[string]bool // by room
	restored bool

	// An SDK follows a change of account some time later, so these stay set until the next check.
	mayReset, mayStop bool
	// mayClear is set by any sign-in, because the pages are emptied if its first attempt to connect fails.
	mayClear bool
}

func (j *judge) changeAccount(next account) {
	if !next.continues(j.account) {
		j.mayReset = true
	}
	if next.isSignedOut() {
		j.mayStop = true
	}
	j.mayClear = true
	j.account = next
}

// observe returns an error if an event breaks a promise.
func (j *judge) observe(e event) error {
	switch e.Event {
	case "online":
		j.online = e.User
		j.closed = false
		return nil
	case "closed":
		j.closed = true
		if !j.mayStop {
			return fmt.Errorf("the client has stopped, although its user is signed in: %s", e.Error)
		}
		return nil
	case "failed":
		return fmt.Errorf("page %d has failed: %s", e.Page, e.Error)
	}

	p := j.pages[e.Page]
	if p == nil {
		return nil // the driver has not yet read that the page is closed
	}
	if p.owesGap && e.Event != "gap" {
		return fmt.Errorf("page %d was reset, although it should have kept its lines", e.Page)
	}
	p.owesGap = false

	switch e.Event {
	case "lines":
		p.lines = e.Lines
		return nil
	case "message":
		if _, err := fmt.Sscanf(e.Text, textOf(p.room, e.Seq)+"/%d", &p.restores); err != nil {
			return fmt.Errorf("page %d got the text %q with seq %d", e.Page, e.Text, e.Seq)
		}
		return p.advance(e, e.Seq)
	case "notice":
		return p.advance(e, e.Seq)
	case "gap":
		if e.Text == "epoch" && j.restored {
			p.seq = 0
			return nil
		}
		if !strings.HasPrefix(p.room, "short:") && !j.cleared[p.room] {
			return fmt.Errorf("page %d got a gap from %d to %d, although its room keeps all messages", e.Page, e.Seq, e.Last)
		}
		return p.advance(e, e.Last)
	case "reset", "clear":
		// While the first join is pending, the SDK does not know that the user is read-only, and there is nothing to lose.
		if !j.mayReset && p.seq != 0 {
			p.owesGap = !j.mayClear // in either case, the page keeps its position
			return nil
		}
		p.shownTo = account{}
		if e.Event == "reset" {
			p.seq = 0
		}
		return nil
	}
	return fmt.Errorf("unknown event %q", e.Event)
}

func (p *page) advance(e event, last uint64) error {
	if p.seq != 0 && e.Seq != p.seq+1 {
		return fmt.Errorf("page %d got a %s with seq %d after seq %d", e.Page, e.Event, e.Seq, p.seq)
	}
	p.seq = last
	return nil
}

// isIn reports whether the viewer should be in a room.
func (j *judge) isIn(room string) bool {
	for _, p := range j.pages {
		if p.room == room {
			return !j.account.isSignedOut()
		}
	}
	return false
}

// checkClient returns an error unless the client is connected as its account, and each page has got further than
// the seq in heads, since the latest of the restores.
func (j *judge) checkClient(isUser func(id string) bool, heads map[string]uint64, restores int) error {
	if j.account.isSignedOut() {
		return nil
	}
	if j.closed || !isUser(j.online) {
		return fmt.Errorf("the client is not connected as %s: its last user was %q, and closed is %t", j.account.user, j.online, j.closed)
	}

	for id, p := range j.pages {
		if p.restores != restores {
			return fmt.Errorf("page %d has no message from after the restore", id)
		}
		if p.seq <= heads[p.room] {
			return fmt.Errorf("page %d is at seq %d, want more than %d", id, p.seq, heads[p.room])
		}
	}
	return nil
}

// checkLines returns an error unless every line on the pages of a room equals its history.
func (j *judge) checkLines(room string, h history) error {
	if j.account.isSignedOut() {
		return nil
	}

	for id, p := range j.pages {
		if p.room != room {
			continue
		}
		if len(p.lines) == 0 {
			return fmt.Errorf("page %d lists nothing", id)
		}

		for _, l := range p.lines {
			text, isKept := h.texts[l.Seq]
			switch {
			case l.Epoch != h.epoch:
				return fmt.Errorf("page %d lists %+v, but the epoch is %s", id, l, h.epoch)
			case l.Seq <= h.floor:
				return fmt.Errorf("page %d lists %+v, but the room was cleared at seq %d", id, l, h.floor)
			case isKept && l.Text != text:
				return fmt.Errorf("page %d lists %+v, but history has %q", id, l, text)
			}
		}
	}
	return nil
}

// finishCheck is called when the client has caught up with its account.
func (j *judge) finishCheck() error {
	if j.account.isSignedOut() {
		return nil
	}

	for id, p := range j.pages {
		if !p.shownTo.isSignedOut() && !j.account.continues(p.shownTo) {
			return fmt.Errorf("page %d shows %s what %s saw", id, j.account.user, p.shownTo.user)
		}
		p.shownTo = j.account
	}
	j.mayReset = false
	j.mayStop = false
	j.mayClear = false
	return nil
}
