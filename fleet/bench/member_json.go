package bench

import (
	"bytes"

	"github.com/barrage-im/barrage/fleet/bench/dialect"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/loadgen"
)

// decodeLines handles the JSON frames of a WebSocket message.
func (m *member) decodeLines(s *loadgen.Session, payload []byte) error {
	for line := range bytes.Lines(payload) {
		line = bytes.TrimSpace(line)
		if bytes.HasPrefix(line, []byte(`{"batch":`)) {
			s.Batch = scanBatch(s.Batch, line)
		} else if len(line) > 0 {
			if err := m.control(s, line); err != nil {
				return err
			}
		}
	}
	return nil
}

// scanBatch appends the messages of a JSON batch as an edge writes it. A full decoder
// would cost more than the edge that is measured. The patterns cannot occur inside a
// string, because quotes are escaped there.
// A frame looks like {"batch":{…,"messages":[{"seq":7,…,"text":"~…"},{"seq":8,…}]}}.
func scanBatch(dst []ledger.Delivery, frame []byte) []ledger.Delivery {
	start := []byte(`{"seq":`)
	_, rest, more := bytes.Cut(frame, start)
	for more {
		var message []byte
		message, rest, more = bytes.Cut(rest, start)

		_, text, _ := bytes.Cut(message, []byte(`,"text":"`))
		dst = append(dst, ledger.DeliveryOf(dialect.LeadingNumber(message), text))
	}
	return dst
}
