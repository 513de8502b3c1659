package edgenode

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// hiddenPage uses the SDK in the background. It logs each heartbeat with its interval, each
// message, and each connection that ends.
const hiddenPage = `<script type="module">
const [edge, token] = [%q, %q];
const { createClient } = await import(new URL("/sdk/barrage.js", edge.replace("ws", "http"))).catch(() => location.reload());
class Socket extends WebSocket {
  constructor(...args) {
    super(...args);
    this.addEventListener("close", () => console.log("event:close"));
    this.addEventListener("message", ({ data }) => {
      for (const { heartbeat } of data.split("\n").filter(Boolean).map(JSON.parse)) if (heartbeat) console.log("event:" + heartbeat.interval_ms);
    });
  }
}
const client = createClient({ endpoints: edge, token, WebSocket: Socket });
client.background(true);
client.room("lobby").on("message", () => console.log("event:message"));
</script>`

// A pageEvent is what hiddenPage has logged. The zero value is the end of its connection.
type pageEvent struct {
	interval time.Duration // of a heartbeat
	message  bool
}

// browse opens hiddenPage in Chromium behind the NAT. The returned function waits for the page's next
// event. The first one is a heartbeat.
func (n *nat) browse(t *testing.T, edge, token string) (next func() pageEvent) {
	t.Helper()
	chromium := need.Program(t, cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome")
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintf(w, hiddenPage, edge, token) })
	var ln net.Listener
	var err error
	n.atServer(t, func() { ln, err = new(net.ListenConfig).Listen(t.Context(), "tcp", natServer+":0") })
	if err != nil {
		t.Fatal(err)
	}
	site := &http.Server{Handler: page, ReadHeaderTimeout: time.Minute}
	go func() { _ = site.Serve(ln) }()
	t.Cleanup(func() { _ = site.Close() })

	// The cleanup of t.TempDir would fail the test if a process of Chromium still writes while it ends.
	profile, err := os.MkdirTemp("", "barrage-chromium-") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(profile) })
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", n.client, chromium, "--headless=new", "--no-sandbox", "--disable-gpu",
		"--no-first-run", "--no-proxy-server", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--enable-logging=stderr", "--remote-debugging-port=0", "--user-data-dir="+profile, "http://"+ln.Addr().String())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	events := make(chan string, 1000)
	go func() {
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if _, rest, ok := strings.Cut(lines.Text(), `"event:`); ok {
				event, _, _ := strings.Cut(rest, `"`)
				events <- event
			}
		}
	}()
	t.Cleanup(func() { _ = cmd.Wait() })

	began, started := time.Now(), false
	return func() pageEvent {
		t.Helper()
		for {
			select {
			case event := <-events:
				t.Logf("after %v: %s", time.Since(began).Round(time.Second), event)
				if ms, err := strconv.Atoi(event); err == nil {
					started = true
					return pageEvent{interval: time.Duration(ms) * time.Millisecond}
				}
				if started {
					return pageEvent{message: event == "message"}
				}
			case <-time.After(2 * time.Minute):
				t.Fatal("the page gets no heartbeat")
			}
		}
	}
}

// edgeForPages starts an edge behind a NAT, and returns its WebSocket endpoint and a token.
func edgeForPages(t *testing.T, n *nat, floor time.Duration) (url, token string) {
	t.Helper()
	skipIfShort(t, "takes a minute, with a browser behind a real NAT")
	e, token := edgeBehind(t, n, func(c *Config) {
		c.Listen = Listen{HTTP: natServer + ":0", Origins: []string{"*"}}
		c.Adaptive.Floor, c.Adaptive.Cap = floor, time.Minute
		c.Limits.HeartbeatTimeout = 30 * time.Second // a browser on a busy machine responds late
	})
	return endpoints(e, "ws")[0], token
}

// Chromium's keep-alives, every 45 s, would carry it through a probe of a minute. A phone would
// not survive that.
func TestLongChromiumTeachesAPhoneNothing(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	const floor, natTimeout = 15 * time.Second, 50 * time.Second
	n := newNAT(t, "silent", natTimeout)
	url, token := edgeForPages(t, n, floor)
	next := n.browse(t, url, token)
	for silent := floor; silent < natTimeout; {
		interval := next().interval
		if interval == 0 {
			t.Fatal("the page has lost its connection")
		}
		silent += interval
	}
	port := strings.TrimSuffix(url[strings.LastIndex(url, ":")+1:], "/v1/ws")
	// While the response to a heartbeat is not acknowledged, ss shows another timer.
	await.True(t, "Chromium sends keep-alives, without which it could probe", func() bool {
		out, _ := command("ip", "netns", "exec", n.client, "ss", "-tnoH", "state", "established", "dport", "= :"+port)
		return strings.Contains(out, "keepalive")
	})
	n.nap(t, nap{URLs: []string{url}, Token: token, Plain: true}, func(s napper) bool {
		if s.Err != "" || s.Known.Proven > floor {
			t.Errorf("the phone begins with %+v %s", s.Known, s.Err)
		}
		return true
	})
}

// A page that does not probe keeps its connection at the interval that a phone has found. A message at the
// end of a silence arrives on that connection, so it has not waited for the page to notice a loss.
func TestLongChromiumFollowsWhatAPhoneHasLearnt(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	const floor, natTimeout = 2 * time.Second, 6 * time.Second
	const tick = 100 * time.Millisecond // a heartbeat is up to this late on an idle machine
	n := newNAT(t, "reset", natTimeout)
	url, token := edgeForPages(t, n, floor)
	began, learnt := time.Now(), false
	n.nap(t, nap{URLs: []string{url}, Token: token, Plain: true}, func(s napper) bool {
		learnt = learnt || s.Known.Dead > 0 && s.Known.Dead < s.Known.Proven*5/4 && n.estimate(t, url, token) > floor
		return learnt || time.Since(began) > 3*time.Minute
	})
	if !learnt {
		t.Fatal("the phone has not learnt the NAT's timeout")
	}
	var publisher *peer
	n.atServer(t, func() { publisher = dialURL(t, url, transport.DialOptions{}) })
	publisher.call(connect(token))

	next, stall := n.browse(t, url, token), watchStalls(t.Context())
	var interval time.Duration
	var published time.Time
	for beats, messages := 0, 0; beats < 4 || messages == 0; {
		switch event := next(); {
		case event.message:
			messages++
			t.Logf("the message took %v", time.Since(published).Round(time.Millisecond))
		case event.interval == 0 && interval+tick+2*stall() >= natTimeout:
			t.Logf("the edge has stalled for %v, so its heartbeat was late", stall())
			return
		case event.interval == 0:
			t.Fatalf("the page has lost its connection at the interval %v", interval)
		case event.interval <= floor || event.interval >= natTimeout:
			t.Fatalf("the page has the interval %v", event.interval)
		default:
			interval = event.interval
			beats++
			if beats == 3 {
				time.Sleep(interval * 9 / 10) // the silence is what is tested
				published = time.Now()
				if f := publisher.call(publish("lobby", "key", "hello")); f.GetPublished() == nil {
					t.Fatalf("the message is refused: %v", f)
				}
			}
		}
	}
}

// estimate returns what a new client behind the NAT is told about its network.
func (n *nat) estimate(t *testing.T, url, token string) time.Duration {
	t.Helper()
	var c *peer
	inNamespace(t, n.client, func() { c = dialURL(t, url, transport.DialOptions{}) })
	defer c.conn.Close()
	hello := connect(token)
	hello.GetConnect().Heartbeat = &wire.HeartbeatHello{} // in the foreground, so that it is not elected
	return time.Duration(c.call(hello).GetConnected().GetHeartbeat().GetIntervalMs()) * time.Millisecond
}
