package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/loadgen"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/wire"
)

// serve makes the in-memory service reachable on a real TCP port.
func serve(t *testing.T, service *clienttest.Server) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			nc, err := listener.Accept()
			if err != nil {
				return
			}
			session, err := service.Dial(context.Background(), "tcp://edge")
			if err != nil {
				nc.Close()
				continue
			}
			all.Go(func() { fromClient(nc, session) })
			all.Go(func() { toClient(nc, session) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		all.Wait()
	})
	return "tcp://" + listener.Addr().String()
}

func fromClient(nc net.Conn, session client.Conn) {
	defer session.Close()
	for in := bufio.NewReader(nc); ; {
		size, err := binary.ReadUvarint(in)
		if err != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(in, frame); err != nil || session.WriteFrames(protocol.AppendFrame(nil, frame)) != nil {
			return
		}
	}
}

func toClient(nc net.Conn, session client.Conn) {
	defer nc.Close()
	for {
		frame, err := session.ReadFrame()
		if err != nil {
			return
		}
		if _, err := nc.Write(protocol.AppendFrame(nil, frame)); err != nil {
			return
		}
	}
}

// lengthen calls run with a growing duration, until run reports that it has measured enough.
// A busy machine can stall the senders for the whole of a short run.
func lengthen(t *testing.T, run func(duration string) (enough bool)) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for the end of a run")
	}
	for d := 300 * time.Millisecond; !run(d.String()); d *= 4 {
		if d > 10*time.Second {
			t.Fatalf("a run of %s has measured too little", d)
		}
	}
}

// command runs "barrage bench" and decodes its report.
func command[R any](ctx context.Context, t *testing.T, server, args string) (report R, err error) {
	t.Helper()
	var out bytes.Buffer
	err = Command().Run(ctx, append(strings.Fields(args), "--server", server), &out, io.Discard)
	if jerr := json.Unmarshal(out.Bytes(), &report); jerr != nil && (err == nil || errors.Is(err, ledger.ErrDelivery)) {
		t.Errorf("report %q: %v", out.String(), jerr)
	}
	return report, err
}

// bench returns the result of a run that has measured at least 40 acknowledgements.
func bench(t *testing.T, newService func() *clienttest.Server, args string) (report loadgen.Report, err error) {
	t.Helper()
	lengthen(t, func(duration string) bool {
		report, err = command[loadgen.Report](t.Context(), t, serve(t, newService()), args+" --duration "+duration)
		if err != nil && !errors.Is(err, ledger.ErrDelivery) {
			t.Fatal(err)
		}
		return report.Ack.Count >= 40 && report.AckedPerSecond > 0 && (report.Mode != "storm" || report.Storm != nil)
	})
	return report, err
}

func TestFanoutAccountsForEveryDelivery(t *testing.T) {
	report, err := bench(t, clienttest.New, "fanout --rooms 3 --members 20 --rate 100 --warmup 600ms")
	if err != nil {
		t.Fatal(err)
	}
	// 20 members and the publisher of each room.
	if report.Sent == 0 || report.Delivered != report.Sent*21 || report.Expected != report.Delivered {
		t.Errorf("sent %d, delivered %d, expected %d; want 21 deliveries a message", report.Sent, report.Delivered, report.Expected)
	}
	// Latencies are recorded only after the warm-up.
	if report.Delivery.Count == 0 || report.Delivery.Count > report.Delivered {
		t.Errorf("%d latencies of %d deliveries; want those after the warm-up", report.Delivery.Count, report.Delivered)
	}
}

func TestPublishKeepsMessagesOutstanding(t *testing.T) {
	report, err := bench(t, clienttest.New, "publish --rooms 4 --outstanding 32 --warmup 100ms")
	if err != nil {
		t.Fatal(err)
	}
	if report.Acknowledged <= 32 || report.Acknowledged != report.Sent || report.AckedPerSecond == 0 {
		t.Errorf("acknowledged %d of %d, %.0f/s", report.Acknowledged, report.Sent, report.AckedPerSecond)
	}
}

func TestPublishersReadBackWhatTheySent(t *testing.T) {
	service := clienttest.New()
	live := 0
	service.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
		if f.GetBatch() != nil {
			live++
		}
		return f
	}
	report, err := bench(t, func() *clienttest.Server { return service }, "publish --rooms 2 --outstanding 16 --read-back --warmup 0s")
	if err != nil {
		t.Fatal(err)
	}
	if report.Delivered == 0 || report.Delivered != report.Sent || report.Expected != report.Sent {
		t.Errorf("sent %d, delivered %d, expected %d", report.Sent, report.Delivered, report.Expected)
	}
	if live > 0 || report.Delivery.Count > 0 {
		t.Errorf("%d batches arrived during the load, %d of them were timed", live, report.Delivery.Count)
	}
}

func TestRoomsOfAConnectionShareWhatIsOutstanding(t *testing.T) {
	lengthen(t, func(duration string) bool {
		r, err := newRun(mustParse(t, "publish --rooms 40 --connections 3 --outstanding 4 --members 1 --publish-only --warmup 0s --duration "+duration), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		defer r.close()
		service := clienttest.New()
		service.Command = func(string, *wire.ClientFrame) *wire.ServerFrame {
			if n := r.Ledger.Progress().Pending(); n > 4 {
				t.Errorf("%d messages are outstanding; want at most 4", n)
			}
			return nil
		}
		r.opt.servers = mustParse(t, "idle --server "+serve(t, service)).servers
		r.opt.publishTo = r.opt.servers
		if err := r.publish(t.Context()); err != nil {
			t.Fatal(err)
		}
		got := r.report()
		if got.Connections != 43 || got.Delivered != got.Sent || !got.AccountCloses {
			t.Errorf("%d connections, %+v; want 43, and one delivery of each message", got.Connections, got.Account)
		}
		return got.Sent > 0
	})
}

func TestJSONBatchAcceptsAnyText(t *testing.T) {
	text := string(ledger.AppendMessage(nil, 3, 7, 99, 64))
	frame := protocol.AppendServer(nil, protocol.JSON, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{
		Room: "r", Messages: []*wire.Message{{Seq: 9}, {Seq: 10, Text: text}, {Seq: 11, Text: `{"seq":5,"text":"` + text}},
	}}})
	want := []ledger.Delivery{{Seq: 9, Publisher: -1}, {Seq: 10, Publisher: 3, N: 7, Sent: 99}, {Seq: 11, Publisher: -1}}
	if got := scanBatch(nil, frame); !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestStormResumesWithoutGap(t *testing.T) {
	report, err := bench(t, clienttest.New, "storm --members 30 --rate 400 --warmup 100ms")
	if err != nil {
		t.Fatal(err)
	}
	if report.Storm == nil || report.Storm.Members != 30 || report.Storm.LiveMS <= 0 {
		t.Errorf("storm %+v", report.Storm)
	}
}

// delivers returns a service with a fault in the first n batches.
func delivers(n int, fault func(*wire.Batch)) *clienttest.Server {
	service := clienttest.New()
	batches := 0
	service.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
		if f.GetBatch() == nil {
			return f
		}
		batches++
		if batches > n {
			return f
		}
		broken := proto.CloneOf(f)
		fault(broken.GetBatch())
		return broken
	}
	return service
}

func TestBrokenServiceFailsTheAccount(t *testing.T) {
	// The first message is damaged for all: for five lean members and for the publisher,
	// whose SDK recovers it.
	cases := map[string]struct {
		fault   func(*wire.Batch)
		problem func(loadgen.Report) uint64
	}{
		"lost":       {func(b *wire.Batch) { b.Messages = nil }, func(r loadgen.Report) uint64 { return r.Lost }},
		"duplicated": {func(b *wire.Batch) { b.Messages = append(b.Messages, b.Messages[0]) }, func(r loadgen.Report) uint64 { return r.Duplicated }},
		"hole": {func(b *wire.Batch) { b.Messages[0].Seq += 5 }, func(r loadgen.Report) uint64 {
			return r.Gaps
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			args := "fanout --members 5 --rate 200 --warmup 100ms"
			if name == "lost" {
				args += " --drain 300ms" // the other runs end as soon as everything has arrived
			}
			report, err := bench(t, func() *clienttest.Server { return delivers(6, c.fault) }, args)
			if !errors.Is(err, ledger.ErrDelivery) {
				t.Fatalf("error %v; want %v", err, ledger.ErrDelivery)
			}
			if c.problem(report) == 0 || report.AccountCloses {
				t.Errorf("the report does not contain the fault: %+v", report.Account)
			}
		})
	}
}

func TestRefusalsAreAccountedFor(t *testing.T) {
	service := clienttest.New()
	n := 0
	service.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
		if f.GetPublish() == nil {
			return nil
		}
		n++
		if n%2 != 0 {
			return nil
		}
		return clienttest.Refusal(protocol.Errorf(protocol.Forbidden, "every other"))
	}
	report, err := bench(t, func() *clienttest.Server { return service }, "publish --rooms 1 --outstanding 1 --warmup 0s")
	if err != nil {
		t.Fatal(err)
	}
	if report.Refused == 0 || report.Refusals["forbidden"] != report.Refused || report.Sent != report.Acknowledged+report.Refused {
		t.Errorf("sent %d, acknowledged %d, refused %d as %v", report.Sent, report.Acknowledged, report.Refused, report.Refusals)
	}
}

func TestIdleNeedsNoPublisher(t *testing.T) {
	service := clienttest.New()
	r, err := newRun(mustParse(t, "idle --members 50 --duration 1ms --server "+serve(t, service)), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if err := r.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := len(service.Connections()); n != 50 {
		t.Errorf("%d connections; want 50", n)
	}
}

func mustParse(t *testing.T, args string) options {
	t.Helper()
	words := strings.Fields(args)
	opt := defaults(words[0])
	given, _, err := config.Parse(config.Flags(&opt), words[1:])
	if err := errors.Join(err, config.SetLeniently(&opt, given)); err != nil {
		t.Fatal(err)
	}
	return opt
}

func TestUsage(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so that flags that are accepted by mistake start no load
	for args, want := range map[string]string{
		"--rate 1":                 "a command is missing",
		"fly":                      "use fanout",
		"fanout --rate 0":          "--rate",
		"fanout --size 10":         "--size",
		"fanout --server http://x": "begin with ws://",
		"fanout --encoding xml":    "choose proto or json",
		"idle --encoding json --server tcp://h:1": "needs WebSocket",
		"idle --compress --server tcp://h:1":      "--compress needs WebSocket",
		"idle --resume-tls":                       "--resume-tls needs TLS",
		"fanout --ca missing.crt":                 "--ca: ",
		"idle --spread 2 --server quic://h:1":     "--spread needs TCP",
		"publish --publish-only":                  "nobody would check",
		"publish --connections 17":                "between 1 and 16",
		"publish --rooms 300 --connections 1":     "between 2 and 300",
		"idle --settle -1s":                       "--settle",
		"fanout extra":                            "unexpected argument",
		"fanout --server-pid x":                   "--server-pid",
		"fanout --token a --token-key b":          "give one of them",
		"publish --publishers 0":                  "--publishers",
		"fanout --read-back":                      "--read-back",
		"fanout --duration " + strconv.Quote("x"): "not a duration",
	} {
		err := Command().Run(ended, strings.Fields(args), io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("bench %s: %v; want an error about %s", args, err, want)
		}
	}
	if opt := mustParse(t, "fanout --server ws://h:1"); opt.servers[0].Path != "/v1/ws" {
		t.Errorf("path %q; want the default", opt.servers[0].Path)
	}
	if opt := mustParse(t, "idle"); opt.Publishers != 0 || opt.Duration != 10*time.Second {
		t.Errorf("idle: %+v", opt)
	}
}

func TestTableRequestWarns(t *testing.T) {
	for _, mode := range []string{"fanout", "publish", "idle", "storm", "soak"} {
		if err := Command().Check([]string{mode, "-o", "table"}); err == nil || !strings.Contains(err.Error(), "warning: --output table has no effect") {
			t.Errorf("%s: %v", mode, err)
		}
	}
}

func TestFlagsMayBeWrittenAsForPackageFlag(t *testing.T) {
	if opt := mustParse(t, "publish --rooms 2 -rooms 1_000 --read-back=1"); opt.Rooms != 1000 || !opt.ReadBack {
		t.Errorf("%+v; want 1000 rooms that are read back", opt)
	}
}
