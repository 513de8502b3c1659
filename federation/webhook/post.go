package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/httpapi/signature"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// postTimeout limits an attempt, from the connection to the end of the response.
	postTimeout = 20 * time.Second
	// dialTimeout limits the attempt to connect to one IP address.
	dialTimeout = 5 * time.Second
	// maxResponseBytes is how much of a response is read, in bytes. Only its status counts.
	maxResponseBytes = 16 << 10
	// maxRetryAfter limits what a receiver may request, so that a wrong unit does not
	// stop a webhook for days.
	maxRetryAfter = time.Hour
	idleTimeout   = time.Minute
)

// A poster makes the requests, both deliveries and tests.
type poster struct{ client *http.Client }

// clientOptions returns the options of a poster's client.
func clientOptions(cfg Config) outbound.Options {
	return outbound.Options{
		Network:                cfg.Network,
		CheckAddress:           newAddressCheck(cfg).check,
		HTTP2:                  true,
		PingTimeout:            postTimeout,
		Timeout:                postTimeout,
		DialTimeout:            dialTimeout,
		TLSHandshakeTimeout:    postTimeout / 2,
		IdleConnTimeout:        idleTimeout,
		MaxIdleConnsPerHost:    maxPosts,
		MaxResponseHeaderBytes: maxResponseBytes,
	}
}

func newPoster(o outbound.Options) *poster { return &poster{outbound.NewClient(o)} }

func (p *poster) close() { p.client.CloseIdleConnections() }

// An outcome is the result of one attempt.
type outcome struct {
	began      time.Time
	took       time.Duration
	result     string // label of the metric
	status     int    // 0: no response
	err        error  // nil: delivered
	retryAfter time.Duration
}

// Results of attempts.
const (
	resultOK          = "ok"
	resultRefused     = "refused" // by a status that is not 2xx
	resultGone        = "gone"    // by status 410
	resultTimeout     = "timeout"
	resultUnreachable = "unreachable"
	resultForbidden   = "forbidden" // by the address check
)

var results = []string{resultOK, resultRefused, resultGone, resultTimeout, resultUnreachable, resultForbidden}

// post makes one attempt.
func (p *poster) post(ctx context.Context, w *rpc.Webhook, id string, body []byte, pairs []signature.SigningKey) outcome {
	began := time.Now()
	out := p.try(ctx, w, id, body, pairs)
	out.began, out.took = began, time.Since(began)
	return out
}

func (p *poster) try(ctx context.Context, w *rpc.Webhook, id string, body []byte, pairs []signature.SigningKey) outcome {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.GetUrl(), bytes.NewReader(body))
	if err != nil {
		return outcome{result: resultUnreachable, err: errors.New("the URL is malformed; set it again")} // err quotes it
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "barrage/"+ops.Version().Version)
	for _, h := range w.GetHeaders() {
		req.Header.Set(h.GetName(), h.GetValue())
	}
	signature.Sign(req.Header, id, time.Now(), body, pairs...)

	resp, err := p.client.Do(req)
	if err != nil {
		return failure(err)
	}
	defer func() { _ = resp.Body.Close() }()

	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxResponseBytes)) // so that the connection can be used again
	switch {
	case resp.StatusCode >= 200 && resp.StatusCode < 300:
		// The receiver has decided. What is wrong with the rest of its response does not
		// matter.
		return outcome{result: resultOK, status: resp.StatusCode}
	case err != nil:
		return failure(err)
	}

	out := outcome{result: resultRefused, status: resp.StatusCode, retryAfter: retryAfter(resp.Header.Get("Retry-After"), time.Now())}
	switch {
	case resp.StatusCode == http.StatusGone:
		out.result = resultGone
		out.err = errors.New(problem.WebhookGone)
	case resp.StatusCode == http.StatusRequestEntityTooLarge:
		out.err = fmt.Errorf("the receiver answered 413 to a body of %d bytes; raise its limit, or lower the webhook's max_body_bytes", len(body))
	case resp.StatusCode < 400:
		out.err = fmt.Errorf("the receiver answered %d with a redirect, which is not followed; set the URL to which it leads", resp.StatusCode)
	default:
		out.err = fmt.Errorf("the receiver answered %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	return out
}

// failure describes an attempt without a response. It leaves out the URL, which may
// contain a password of the receiver.
func failure(err error) outcome {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		if wrapped.Timeout() {
			return outcome{result: resultTimeout, err: fmt.Errorf("no answer within %s", postTimeout)}
		}
		err = wrapped.Err
	}
	if errors.Is(err, errAddressRefused) {
		return outcome{result: resultForbidden, err: err}
	}
	return outcome{result: resultUnreachable, err: err}
}

// retryAfter reads the header of this name: seconds, or a date.
func retryAfter(text string, now time.Time) time.Duration {
	var wait time.Duration
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		wait = at.Sub(now)
	}
	return min(max(wait, 0), maxRetryAfter)
}

// attempt describes an outcome for operators.
func (o outcome) attempt(events int) service.WebhookAttempt {
	a := service.WebhookAttempt{Time: o.began.UTC(), Status: o.status, TookMS: uint64(o.took.Milliseconds()), Events: events}
	if o.err != nil {
		a.Error = o.err.Error()
	}
	return a
}
