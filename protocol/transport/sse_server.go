package transport

import (
	"fmt"
	"net/http"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// EventStreams turns HTTP/1 requests into connections of the format Events. Such a connection
// writes the bytes of Send unchanged, so they must begin with the header of a response. No other
// response follows on that connection. OnFrame is never called.
type EventStreams struct{ set *connSet }

// NewEventStreams returns an empty set of streams. Options.Close does not apply to them.
func NewEventStreams(o Options) *EventStreams {
	o.Close = func(Format, *protocol.Error) []byte { return nil }
	return &EventStreams{newConnSet(o)}
}

// Hijack takes the connection of a request from the HTTP server, and passes it to accept on
// another goroutine.
func (e *EventStreams) Hijack(w http.ResponseWriter, r *http.Request, accept Accept) error {
	nc, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("hijack connection: %w", err)
	}
	info := Info{Transport: "events", Format: Events, Remote: e.set.opts.ClientOf(r), Origin: r.Header.Get("Origin"), Since: time.Now()}
	e.set.start(nc, info, accept, func(c *conn) error {
		// The request counts as the first frame, so remove the deadline of the handshake.
		c.in.frames = 1
		c.in.deadlineFrame = 0
		c.setReadTimeout(0)
		return nil
	})
	return nil
}

// Close ends every connection, rejects new ones and waits for their goroutines.
func (e *EventStreams) Close() error {
	e.set.close()
	return nil
}

// discardParser ignores a few bytes after a request, such as an empty line or a pipelined request.
type discardParser struct{ discarded int }

func (*discardParser) partial() bool { return false }

func (p *discardParser) parse(_ *conn, b []byte) error {
	p.discarded += len(b)
	if p.discarded > MaxHeader {
		return newFault(protocol.CloseFlood, statusFromCode, "a reader of events must send nothing after its request")
	}
	return nil
}
