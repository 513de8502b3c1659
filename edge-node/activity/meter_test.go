package activity

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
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

// Status adds up the edges of a region. An edge without users cannot know that the others serve theirs.
func TestEdgeWithoutUsersStopsCountingOneRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var meter Meter
		refusal := &auth.Refusal{Err: &protocol.Error{Code: protocol.CloseUnauthenticated}, Reason: "signature"}
		meter.TokenRefused(&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, false, refusal)

		time.Sleep(30 * time.Second)

		if got := meter.endPeriod().Connecting; got.Failed != 0 {
			t.Errorf("got %+v, want nobody who has failed", got)
		}
	})
}
