package activity

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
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
		"canary":          {"barrage-canary:canary-eu", true, protocol.Unavailable, 0, 0},
		"similar name":    {"canary-wharf:ann", true, protocol.Unavailable, periods, periods},
	} {
		var meter Meter
		sender := meter.NewSender(&auth.Claims{User: tc.user})

		for range periods {
			for range 100 {
				if tc.accepted {
					sender.Accepted(0)
				}
				sender.Refused(&protocol.Error{Code: tc.refusal})
			}
			meter.endPeriod()
		}

		counts := meter.endPeriod().Counts
		if got := counts.Acks[0]; got != tc.wantAcks {
			t.Errorf("%s: got %d accepted messages, want %d", name, got, tc.wantAcks)
		}
		if got := counts.Failed; got != tc.wantFailed {
			t.Errorf("%s: got %d failed messages, want %d", name, got, tc.wantFailed)
		}
	}
}

func TestOnlyACanarysRoomIsLeftOut(t *testing.T) {
	for room, want := range map[string]uint64{
		"canary-K5QW2ZLB":                0,
		"barrage-canary:canary-K5QW2ZLB": 0,
		"canary-wharf":                   1,
		"live:canary-islands":            1,
	} {
		var meter Meter
		meter.Delivered(room, 0, 1)

		if got := meter.endPeriod().Counts.Ages[0]; got != want {
			t.Errorf("%s: got %d deliveries, want %d", room, got, want)
		}
	}
}

func TestLargestSenderIsAUserNotAConnection(t *testing.T) {
	var meter Meter
	began := time.Now()
	meter.volume.report(&rpc.Experience{}, began)

	meter.NewSender(&auth.Claims{User: "ann"}).Sent(30_000)
	for range 4 {
		meter.NewSender(&auth.Claims{User: "eve"}).Sent(10_000)
	}

	var report rpc.Experience
	meter.volume.report(&report, began.Add(10*time.Second))
	if report.LargestSender != "eve" || report.LargestSenderBytesPerS != 4000 || report.SentBytesPerS != 7000 {
		t.Errorf("got %v, want eve with 4000 of 7000 bytes a second", &report)
	}
}
