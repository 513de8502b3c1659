package bench

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

// soakDuring lets a soak send to the rooms r0, r1 and so on until script returns.
func soakDuring(t *testing.T, service *clienttest.Server, args string, script func()) (report soak.Report, err error) {
	t.Helper()
	server := serve(t, service)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { report, err = command[soak.Report](ctx, t, server, "soak --room r --duration 10m "+args) })
	t.Cleanup(running.Wait) // in case script fails the test
	script()
	stop()
	running.Wait()
	return report, err
}

// awaitMessages waits until the room r0 has n more messages than now.
func awaitMessages(t *testing.T, service *clienttest.Server, n int) {
	t.Helper()
	want := len(service.Log("r0")) + n
	await.True(t, "the soak sends messages", func() bool { return len(service.Log("r0")) >= want })
}

func TestSoakAccountsThroughBrokenConnections(t *testing.T) {
	service := clienttest.New()
	report, err := soakDuring(t, service, "--clients 6 --rooms 2 --rate 20", func() {
		awaitMessages(t, service, 5)
		service.Break()
		awaitMessages(t, service, 15)
	})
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
			n++
			if n == 8 {
				b.Messages[0].Text = "forged/1 "
			}
		}
		return f
	}
	report, err := soakDuring(t, service, "--clients 3 --rate 20", func() { awaitMessages(t, service, 5) })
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
		n++
		if n != 3 {
			return nil
		}
		return clienttest.Refusal(protocol.Errorf(protocol.Forbidden, "once"))
	}
	report, err := soakDuring(t, service, "--clients 2 --rate 10", func() { awaitMessages(t, service, 3) })
	if !errors.Is(err, ledger.ErrDelivery) || len(report.Errors) != 1 || len(report.Broken) != 0 || report.Acknowledged != report.Sent-1 {
		t.Errorf("%v: %+v", err, report)
	}
}

func TestSoakRefusesWhatItCannotDo(t *testing.T) {
	for args, wantText := range map[string]string{
		"soak": "--server", "soak --server http://x": "begin with ws://", "soak --server ws://x --rate 100": "messages a second for each",
		"soak --server ws://x --clients 1 --rooms 2": "--clients 1", "soak --server ws://x --ca none": "--ca", "soak --server ws://x --duration 3h": "--duration",
		"soak --server ws://127.0.0.1:0 --rate 1e-12": "--rate 1e-12",
	} {
		err := Command().Run(t.Context(), strings.Fields(args), io.Discard, io.Discard)
		var usage *ops.UsageError
		if !errors.As(err, &usage) || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestSoakServerFlagsAreRegions(t *testing.T) {
	service := clienttest.New()
	report, err := command[soak.Report](t.Context(), t, serve(t, service), "soak --clients 2 --duration 200ms --server "+serve(t, service)+","+serve(t, service))
	if err != nil || len(report.Regions) != 2 {
		t.Errorf("%v: %+v; want two regions", err, report)
	}
}

func TestSoakViewersOnlyRead(t *testing.T) {
	service := clienttest.New()
	report, err := soakDuring(t, service, "--clients 1 --viewers 3 --server "+serve(t, service), func() { awaitMessages(t, service, 3) })
	if err != nil || report.Delivered != 4*report.Sent || report.ViewerSilence == 0 || report.Regions[1].Acknowledged != 0 {
		t.Errorf("%v: %+v", err, report)
	}
}
