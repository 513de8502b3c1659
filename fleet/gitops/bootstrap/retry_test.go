package bootstrap

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetrierRepeatsOnlyTimeouts(t *testing.T) {
	const forever = 1000
	for name, c := range map[string]struct {
		hasResponded bool
		silentFor    int   // attempts
		failure      error // of the attempts after those
		wantAttempts int
		wantErr      error
	}{
		"slow for a minute":       {hasResponded: true, silentFor: 6, wantAttempts: 7},
		"slow at first":           {silentFor: 2, wantAttempts: 3},
		"slow beyond the timeout": {hasResponded: true, silentFor: forever, wantAttempts: 11, wantErr: errSlow},
		"never there":             {silentFor: forever, wantAttempts: 3, wantErr: errSlow},
		"down":                    {hasResponded: true, failure: syscall.ECONNREFUSED, wantAttempts: 1, wantErr: syscall.ECONNREFUSED},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				attempts := 0
				server := roundTripFunc(func(request *http.Request) (*http.Response, error) {
					attempts++
					if body, _ := io.ReadAll(request.Body); string(body) != "a Secret" {
						t.Errorf("attempt %d has the body %q", attempts, body)
					}
					if attempts <= c.silentFor {
						<-request.Context().Done()
						return nil, request.Context().Err()
					}
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, c.failure
				})
				r := &retrier{Options: Options{Every: time.Second, Timeout: 2 * time.Minute, Logf: t.Logf}, cluster: "eu-1"}
				r.hasResponded.Store(c.hasResponded)

				request, _ := http.NewRequestWithContext(t.Context(), http.MethodPatch, "/", strings.NewReader("a Secret"))
				response, err := r.wrap(server).RoundTrip(request)
				if err == nil {
					defer response.Body.Close()
				}

				if !errors.Is(err, c.wantErr) {
					t.Errorf("got the error %v, want %v", err, c.wantErr)
				}
				if attempts != c.wantAttempts {
					t.Errorf("got %d attempts, want %d", attempts, c.wantAttempts)
				}
			})
		})
	}
}
