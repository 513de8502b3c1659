package activity

import (
	"testing"
	"testing/synctest"
	"time"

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
