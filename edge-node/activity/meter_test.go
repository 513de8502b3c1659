package activity

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

func TestAdmissionCheckWithoutResponseIsNamed(t *testing.T) {
	for code, want := range map[protocol.Code]string{protocol.CloseOverloaded: "admission", protocol.CloseUnauthenticated: "unauthenticated"} {
		synctest.Test(t, func(t *testing.T) {
			var meter Meter

			meter.AdmissionRefused(personNamed("ann", false), &protocol.Error{Code: code})
			time.Sleep(10 * time.Second) // a refusal counts once a retry could have succeeded

			if got := meter.endPeriod().Connecting.Refusal; got != want {
				t.Errorf("%s: got the reason %q, want %q", code.Name(), got, want)
			}
		})
	}
}

// Clients give up after a refused token, so nothing reminds the edge of them.
func TestEdgeWithoutUsersShowsWhomItHasRefused(t *testing.T) {
	addressOf := func(client byte) net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, client)} }
	refuseFour := func(meter *Meter, code protocol.Code, reason string, isSigned bool) {
		for client := range byte(4) {
			refusal := &auth.Refusal{Err: &protocol.Error{Code: code}, Reason: reason}
			if isSigned {
				refusal.Holder = string('a' + rune(client))
				refusal.Expires = time.Now()
			}
			meter.TokenRefused(addressOf(client), false, refusal)
		}
	}
	wrongKey := func(meter *Meter) { refuseFour(meter, protocol.CloseUnauthenticated, "signature", false) }

	for name, c := range map[string]struct {
		story func(*Meter)
		after time.Duration
		want  experience.Census
	}{
		"a wrong key": {wrongKey, 30 * time.Minute, experience.Census{Tried: 4, Failed: 4, Refusal: "token signature"}},
		"a wrong audience": {
			func(meter *Meter) { refuseFour(meter, protocol.CloseUnauthenticated, "audience", true) },
			30 * time.Minute,
			experience.Census{Tried: 4, Failed: 4, Refusal: "token audience"},
		},
		"a wrong origin": {
			func(meter *Meter) { meter.HandshakeRefused(addressOf(1), "origin") },
			30 * time.Minute,
			experience.Census{Tried: 1, Failed: 1, Refusal: "origin"},
		},

		"long ago":       {story: wrongKey, after: 61 * time.Minute},
		"a scanner":      {story: func(meter *Meter) { meter.HandshakeRefused(addressOf(1), "tls") }, after: 2 * time.Minute},
		"expired tokens": {story: func(meter *Meter) { refuseFour(meter, protocol.CloseTokenExpired, "expired", true) }, after: 2 * time.Minute},
		"a user has got in since": {after: 30 * time.Minute, story: func(meter *Meter) {
			wrongKey(meter)
			time.Sleep(time.Minute)
			meter.Connected(personNamed("ann", false), addressOf(9))
			meter.Disconnected(personNamed("ann", false), nil)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var meter Meter
				var judge experience.Judge
				c.story(&meter)

				for range c.after / (10 * time.Second) {
					time.Sleep(10 * time.Second)
					if symptoms := judge.Observe(meter.endPeriod()).GetSymptoms(); len(symptoms) > 0 {
						t.Fatalf("got the symptoms %q, want none", symptoms)
					}
				}

				if got := meter.endPeriod().Connecting; got != c.want {
					t.Errorf("got %+v, want %+v", got, c.want)
				}
			})
		})
	}
}
