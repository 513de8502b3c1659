package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/client/cmd/bench/ledger"
	"github.com/barrage-im/barrage/protocol/client/cmd/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/wire"
)

func soakAt(t *testing.T, server, args string) (soak.Report, error) {
	t.Helper()
	var out bytes.Buffer
	err := Run(t.Context(), append(strings.Fields("soak "+args), "--server", server), &out, io.Discard)
	var report soak.Report
	if jerr := json.Unmarshal(out.Bytes(), &report); jerr != nil && (err == nil || errors.Is(err, ledger.ErrDelivery)) {
		t.Fatalf("report %q: %v", out.String(), jerr)
	}
	return report, err
}

func TestSoakAccountsThroughBrokenConnections(t *testing.T) {
	service := clienttest.New()
	server := serve(t, service)
	stop := time.AfterFunc(300*time.Millisecond, service.Break)
	defer stop.Stop()
	report, err := soakAt(t, server, "--clients 6 --rooms 2 --rate 20 --duration 900ms")
	if err != nil {
		t.Fatalf("%v: %+v", err, report)
	}
	// Three readers of each message, and one final message in each of the two rooms.
	if report.Sent < 20 || report.Acknowledged != report.Sent || report.Delivered != 3*report.Sent {
		t.Errorf("sent %d, acknowledged %d, delivered %d", report.Sent, report.Acknowledged, report.Delivered)
	}
	if report.Reconnects < 6 || len(report.Regions) != 1 || report.Regions[0].Acknowledged != report.Acknowledged || report.P99 <= 0 {
		t.Errorf("%+v", report)
	}
}

// A service that gives two messages the same seq must be detected.
func TestSoakFindsABrokenPromise(t *testing.T) {
	n := 0
	service := clienttest.New()
	service.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
		if b := f.GetBatch(); b != nil && len(b.GetMessages()) > 0 {
			if n++; n == 8 {
				b.Messages[0].Text = "forged/1 "
			}
		}
		return f
	}
	report, err := soakAt(t, serve(t, service), "--clients 3 --rate 20 --duration 600ms")
	if !errors.Is(err, ledger.ErrDelivery) || len(report.Broken) == 0 {
		t.Errorf("%v: %+v", err, report)
	}
}

// An error that an application would have noticed must be reported, even if no promise is
// broken.
func TestSoakReportsRefusals(t *testing.T) {
	service := clienttest.New()
	n := 0
	service.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
		if f.GetPublish() == nil {
			return nil
		}
		if n++; n != 3 {
			return nil
		}
		return clienttest.Refusal(protocol.Errorf(protocol.Forbidden, "once"))
	}
	report, err := soakAt(t, serve(t, service), "--clients 2 --rate 10 --duration 700ms")
	if !errors.Is(err, ledger.ErrDelivery) || len(report.Errors) != 1 || len(report.Broken) != 0 || report.Acknowledged != report.Sent-1 {
		t.Errorf("%v: %+v", err, report)
	}
}

func TestSoakRefusesWhatItCannotDo(t *testing.T) {
	for args, says := range map[string]string{
		"soak": "--server", "soak --server http://x": "begin with ws://", "soak --server ws://x --rate 100": "messages a second for each",
		"soak --server ws://x --clients 1 --rooms 2": "--clients 1", "soak --server ws://x --ca none": "--ca", "soak --server ws://x --duration 3h": "--duration",
	} {
		err := Run(t.Context(), strings.Fields(args), io.Discard, io.Discard)
		var usage *ops.UsageError
		if !errors.As(err, &usage) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestEachServerFlagOfSoakIsARegion(t *testing.T) {
	service := clienttest.New()
	report, err := soakAt(t, serve(t, service), "--clients 2 --duration 200ms --server "+serve(t, service)+","+serve(t, service))
	if err != nil || len(report.Regions) != 2 {
		t.Errorf("%v: %+v; want two regions", err, report)
	}
}
