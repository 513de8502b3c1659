package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// firstResponseTimeout limits the wait for an API server that has never responded. It may be down,
// and the Secrets of the other clusters must not wait long for that.
const firstResponseTimeout = 3 * observe.Timeout

// errSlow means that a request has timed out, here or in the API server.
var errSlow = errors.New("the API server does not respond in time")

// A retrier repeats the requests to one API server that time out. Repeating them is safe, because
// bootstrap only reads objects, applies or deletes them, or updates a certain version of them.
type retrier struct {
	Options
	cluster      string
	hasResponded atomic.Bool
}

// wrap returns a transport that retries. It cannot watch or stream, because it reads each response to its end.
func (r *retrier) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripFunc(func(request *http.Request) (*http.Response, error) { return r.send(next, request) })
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

// send repeats a request until it gets a response, fails for another reason, or has taken Options.Timeout.
func (r *retrier) send(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	if request.Body != nil {
		defer request.Body.Close() // each attempt has its own copy
	}

	began := time.Now()
	for attempt := 0; ; attempt++ {
		response, err := sendOnce(next, request)
		if err == nil {
			r.hasResponded.Store(true)
		}
		if !errors.Is(err, errSlow) {
			return response, err
		}

		limit := r.Timeout
		if !r.hasResponded.Load() {
			limit = min(limit, firstResponseTimeout)
		}
		if time.Since(began) >= limit {
			return nil, fmt.Errorf("%w, and was tried for %s", err, human.Duration(limit))
		}

		if attempt == 0 {
			r.Logf("waiting: the API server of %s does not respond in time", r.cluster)
		}
		select {
		case <-request.Context().Done():
			return nil, request.Context().Err()
		case <-time.After(r.Every):
		}
	}
}

// sendOnce returns a complete response, or errSlow if that takes longer than observe.Timeout.
func sendOnce(next http.RoundTripper, request *http.Request) (response *http.Response, err error) {
	ctx, cancel := context.WithTimeoutCause(request.Context(), observe.Timeout, errSlow)
	defer cancel()

	attempt := request.Clone(ctx)
	if request.GetBody != nil {
		if attempt.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}

	var body []byte
	response, err = next.RoundTrip(attempt)
	if err == nil {
		body, err = io.ReadAll(response.Body)
		_ = response.Body.Close() // it was only read
	}

	switch {
	case err != nil && errors.Is(context.Cause(ctx), errSlow):
		return nil, errSlow
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusGatewayTimeout:
		return nil, errSlow
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
