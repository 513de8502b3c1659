package loadgen

import (
	"errors"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
)

// A Publisher sends numbered messages through the Go SDK, and records their results. It is not safe for concurrent use.
type Publisher struct {
	ledger *ledger.Ledger
	id     int    // its number in the ledger
	size   int    // of a message's text, in bytes
	text   []byte // buffer of Send
}

// NewPublisher adds a publisher to a ledger. room is the number of the room there.
func NewPublisher(l *ledger.Ledger, room, size int) *Publisher {
	return &Publisher{ledger: l, id: l.Publisher(room), size: size}
}

// Send publishes one message that was due at the given time. If done is not nil, it is
// called when the result is recorded.
func (p *Publisher) Send(c *client.Client, room string, due int64, done func()) {
	n := p.ledger.Sent(p.id)
	p.text = ledger.AppendMessage(p.text[:0], p.id, n, due, p.size)

	onResponse := func(_ client.Ack, err error) {
		p.record(n, due, err)
		if done != nil {
			done()
		}
	}
	if err := c.PublishAsync(room, client.Message{Text: string(p.text)}, onResponse); err != nil {
		onResponse(client.Ack{}, err) // PublishAsync does not call the callback after an error
	}
}

func (p *Publisher) record(n uint32, due int64, err error) {
	var refusal *protocol.Error
	switch {
	case err == nil:
		p.ledger.Acked(p.id, n, due, ledger.Now())
	case errors.Is(err, client.ErrOutcomeUnknown):
		p.ledger.Unknown(p.id, n, "unknown")
	case errors.As(err, &refusal):
		p.ledger.Refused(p.id, refusal.Code.Name())
	default:
		p.ledger.Refused(p.id, err.Error())
	}
}
