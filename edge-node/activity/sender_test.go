package activity

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
)

func TestSenderWeighsTheSameHoweverMuchItSends(t *testing.T) {
	const periods = 5

	for name, tc := range map[string]struct {
		user       string
		accepted   bool
		refusal    protocol.Code
		wantAcks   uint64
		wantFailed uint64
	}{
		"rate limit":      {"eve", false, protocol.RateLimited, 0, 0},
		"flood":           {"eve", true, protocol.Overloaded, periods, 0},
		"overloaded edge": {"ann", false, protocol.Overloaded, 0, periods},
		"one lost shard":  {"ann", true, protocol.Unavailable, periods, periods},
		"canary":          {"ops:canary-eu", true, protocol.Unavailable, 0, 0},
	} {
		var meter Meter
		sender := SenderMeter{Meter: meter.For(tc.user)}

		for range periods {
			for range 100 {
				if tc.accepted {
					sender.Accepted(0)
				}
				sender.Refused(tc.refusal)
			}
			meter.endPeriod()
		}

		counts := meter.endPeriod()
		if got := counts.Acks[0]; got != tc.wantAcks {
			t.Errorf("%s: got %d accepted messages, want %d", name, got, tc.wantAcks)
		}
		if got := counts.Failed; got != tc.wantFailed {
			t.Errorf("%s: got %d failed messages, want %d", name, got, tc.wantFailed)
		}
	}
}
