package crowd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/dialect"
)

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("../../../protocol/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestClassifyGoldenFrames(t *testing.T) {
	for name, want := range map[string]dialect.Kind{
		"batch": dialect.Delivery, "gap": dialect.Gap, "heartbeat": dialect.Ping, "close": dialect.Closing, "presence": dialect.Other,
		"connected": dialect.Accepted, "joined": dialect.Accepted, "published": dialect.Accepted, "moderated": dialect.Accepted, "error": dialect.Rejected,
	} {
		if got := dialect.Barrage.Classify(readFile(t, "testdata/server_"+name+".json")); got != want {
			t.Errorf("%s: got kind %d, want %d", name, got, want)
		}
	}
}

func TestTimeoutsMatchSDK(t *testing.T) {
	source := strings.ReplaceAll(string(readFile(t, "js/src/times.ts")), "_", "")
	for name, d := range map[string]time.Duration{
		"defaultTimeout": defaultTimeout, "connectTimeout": connectTimeout, "connectTimeoutStep": connectTimeoutStep,
		"minReconnectBackoff": minReconnectBackoff, "maxReconnectBackoff": maxReconnectBackoff, "minJoinBackoff": minJoinBackoff,
		"minRetryBackoff": minRetryBackoff, "maxRetryBackoff": maxRetryBackoff, "maxRecheckDelay": maxRecheckDelay,
	} {
		if !strings.Contains(source, fmt.Sprintf(" %s = %d;", name, d.Milliseconds())) {
			t.Errorf("the SDK's %s is not %v", name, d)
		}
	}
}

func TestPublishIsValidJSON(t *testing.T) {
	for n := range uint32(2000) {
		if frame := dialect.Barrage.Publish(nil, 2, "live", appendText(nil, n)); !json.Valid(frame) {
			t.Fatalf("invalid: %s", frame)
		}
	}
}

func TestStreamLinesSpanMessages(t *testing.T) {
	c := &conn{dialect: dialect.NATS}
	var got []dialect.Kind
	for _, payload := range []string{"+OK\r\n+", "O", "K\r\nMSG a 1 1\r\n~\r\n"} {
		if err := c.handleLines([]byte(payload), func(k dialect.Kind, _ []byte) { got = append(got, k) }); err != nil {
			t.Fatal(err)
		}
	}
	if want := []dialect.Kind{dialect.Accepted, dialect.Accepted, dialect.Other, dialect.Delivery}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestObserverCountsMessagesMissingWithoutGap(t *testing.T) {
	v := &viewer{audience: &Audience{}, observer: true}
	v.handle(t.Context(), dialect.Delivery, []byte(`{"batch":{"messages":[{"seq":4},{"seq":5}]}}`))
	v.handle(t.Context(), dialect.Gap, []byte(`{"gap":{"first":6,"last":9}}`))
	v.handle(t.Context(), dialect.Delivery, []byte(`{"batch":{"messages":[{"seq":10},{"seq":13}]}}`))
	if skipped, gaps := v.audience.Skipped.Load(), v.audience.Gaps.Load(); skipped != 2 || gaps != 1 {
		t.Errorf("got %d skipped and %d gaps, want 2 and 1", skipped, gaps)
	}
	if got := v.audience.Messages.Load(); got != 4 {
		t.Errorf("got %d messages, want 4", got)
	}
}

func TestOfferDropsBeyondWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nc, _ := net.Pipe()
		nc.Close() // writes return at once, and nothing is answered
		c := &publisher{conn: &conn{dialect: dialect.Barrage, stream: nc}}
		p := &Publishers{all: []*publisher{c}}
		defer p.running.Wait()
		defer p.Offer(500, MaxUnanswered)()
		after := func(d time.Duration, want int64) {
			t.Helper()
			synctest.Sleep(d)
			if got := p.Sent.Load(); got != want {
				t.Errorf("sent %d, want %d", got, want)
			}
		}
		after(time.Second, 500)
		after(9*time.Second, MaxUnanswered)
		c.unanswered.Store(0)
		after(time.Second, MaxUnanswered+500)
	})
}

func TestProbeCountsFailuresAsTimeouts(t *testing.T) {
	began, done := time.Now().Add(-time.Minute), make(chan struct{})
	close(done)
	p := &Probe{attempts: []*attempt{
		{began: began, done: done, err: context.Canceled},
		{began: began.Add(time.Second), done: done, took: time.Second},
		{began: began.Add(2 * time.Second), done: done},
	}}
	o := p.Between(began, began.Add(2*time.Second))
	if o.Percent() != 50 || o.Latency.P99 < 1e3*probeTimeout.Seconds() || !errors.Is(o.Err, context.Canceled) {
		t.Errorf("got %+v", o)
	}
	if got := p.Recovery(began, time.Millisecond); got != time.Second {
		t.Errorf("recovery took %v, want 1s", got)
	}
}
