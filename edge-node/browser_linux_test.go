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

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/need"
)

// hiddenPage uses the SDK in the background. It logs each heartbeat with its interval, and
// each connection that ends.
const hiddenPage = `<script type="module">
const [edge, token] = [%q, %q];
const { createClient } = await import(new URL("/sdk/barrage.js", edge.replace("ws", "http")));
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
client.room("lobby");
</script>`

// browse opens hiddenPage in Chromium behind the NAT. The returned function waits for the page's next
// heartbeat, and returns its interval. After the first one, it returns 0 if the connection ends.
func (n *nat) browse(t *testing.T, edge, token string) (next func() time.Duration) {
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

	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", n.client, chromium, "--headless=new", "--no-sandbox", "--disable-gpu",
		"--no-first-run", "--no-proxy-server", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--enable-logging=stderr", "--remote-debugging-port=0", "--user-data-dir="+t.TempDir(), "http://"+ln.Addr().String())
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
	return func() time.Duration {
		t.Helper()
		for {
			select {
			case event := <-events:
				t.Logf("after %v: %s", time.Since(began).Round(time.Second), event)
				if ms, err := strconv.Atoi(event); err == nil {
					started = true
					return time.Duration(ms) * time.Millisecond
				}
				if started {
					return 0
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
		c.Limits.HeartbeatTimeout = 30 * time.Second // a browser on a busy machine answers late
	})
	return endpoints(e, "ws")[0], token
}

// Chromium's keep-alives, every 45 s, would carry it through a probe of a minute. A phone would
// not survive that.
func TestLongChromiumTeachesAPhoneNothing(t *testing.T) {
	t.Parallel()
	const floor, forgets = 15 * time.Second, 50 * time.Second
	n := newNAT(t, "silent", forgets)
	url, token := edgeForPages(t, n, floor)
	next := n.browse(t, url, token)
	for silent := floor; silent < forgets; {
		interval := next()
		if interval == 0 {
			t.Fatal("the page has lost its connection")
		}
		silent += interval
	}
	port := strings.TrimSuffix(url[strings.LastIndex(url, ":")+1:], "/v1/ws")
	if out, err := command("ip", "netns", "exec", n.client, "ss", "-tnoH", "state", "established", "dport", "= :"+port); !strings.Contains(out, "keepalive") {
		t.Errorf("this Chromium sends no keep-alives, so it could probe: %v: %s", err, out)
	}
	n.nap(t, nap{URLs: []string{url}, Token: token, Plain: true}, func(s napper) bool {
		if s.Err != "" || s.Known.Proven > floor {
			t.Errorf("the phone begins with %+v %s", s.Known, s.Err)
		}
		return true
	})
}

func TestLongChromiumFollowsWhatAPhoneHasLearnt(t *testing.T) {
	t.Parallel()
	const floor, forgets = 2 * time.Second, 6 * time.Second
	n := newNAT(t, "reset", forgets)
	url, token := edgeForPages(t, n, floor)
	var known client.IdleLimits
	var closed time.Time
	began := time.Now()
	n.nap(t, nap{URLs: []string{url}, Token: token, Plain: true}, func(s napper) bool {
		if known = s.Known; known.Dead == 0 || known.Dead > known.Proven*107/100 {
			closed = time.Now()
		}
		return time.Since(closed) > forgets+floor || time.Since(began) > 3*time.Minute // it reports with its next heartbeat
	})
	next, stall := n.browse(t, url, token), watchStalls(t.Context())
	var last time.Duration
	for range 4 {
		interval := next()
		if interval == 0 && last+2*stall() >= forgets {
			return // the edge has stalled, so its heartbeat was late
		}
		if last = interval; interval <= floor || interval >= forgets {
			t.Fatalf("the page has the interval %v (0: it has lost its connection); the phone has found %+v", interval, known)
		}
	}
}
