// Package contract_test runs the scripts in testdata against a real cluster and against the test servers of both SDKs,
// so that all three enforce the same room rules. README.md describes the scripts.
package contract_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestContractRealServer(t *testing.T) {
	need.Tier(t, need.Slow)
	runScripts(t, "real", startCluster(t))
}

func TestContractGoTestServer(t *testing.T) { runScripts(t, "go", newGoServer) }

func TestContractJavaScriptTestServer(t *testing.T) { runScripts(t, "js", startNode(t)) }

func runScripts(t *testing.T, name string, open opener) {
	paths, err := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatal("no scripts:", err)
	}
	for _, path := range paths {
		room := strings.TrimSuffix(filepath.Base(path), ".txt")
		t.Run(room, func(t *testing.T) {
			t.Parallel()
			script, err := os.ReadFile(path)
			must(t, err)
			r := &runner{t: t, name: name, room: room, server: open(t, room), conns: map[string]*conn{}, vars: variables{}}
			for i, line := range strings.Split(string(script), "\n") {
				if err := r.runLine(line); err != nil {
					t.Errorf("%s:%d: %s\n%v", path, i+1, line, err)
				}
			}
		})
	}
}

// A runner runs one script against one server.
type runner struct {
	t      *testing.T
	name   string // of the server, as in exceptions
	room   string
	server server
	conns  map[string]*conn
	vars   variables
}

var (
	repeatLine  = regexp.MustCompile(`^for (\d+)\.\.(\d+) (.+)$`)
	trimLine    = regexp.MustCompile(`^trim (\d+)$`)
	holdLine    = regexp.MustCompile(`^(\S+) is held for (.+)$`)
	pushLine    = regexp.MustCompile(`^(\S+) receives (.+?)(?: \| (go|js|go,js): nothing)?$`)
	commandLine = regexp.MustCompile(`^(\S+) (\w+) ?(\{.*\})? ([=~])> (.+?)(?: \| (go|js|go,js): (.+))?$`)
)

func (r *runner) runLine(line string) error {
	if line == "" || line[0] == '#' {
		return nil
	}
	if m := repeatLine.FindStringSubmatch(line); m != nil {
		for i := number(m[1]); i <= number(m[2]); i++ {
			if err := r.runLine(strings.ReplaceAll(m[3], "%i", strconv.Itoa(i))); err != nil {
				return fmt.Errorf("round %d: %w", i, err)
			}
		}
		return nil
	}
	if m := trimLine.FindStringSubmatch(line); m != nil {
		r.server.trim(uint64(number(m[1])))
		return nil
	}
	if m := holdLine.FindStringSubmatch(line); m != nil {
		if r.server.hold != nil {
			r.server.hold(m[1], m[2])
			return nil
		}
		return r.command(m[1], "publish", fmt.Sprintf(`{"key":%q,"text":%[1]q}`, m[2]), "held", false)
	}
	if m := pushLine.FindStringSubmatch(line); m != nil {
		if strings.Contains(m[3], r.name) {
			return r.conn(m[1]).checkNoPush(r.matcher(m[2]))
		}
		return r.conn(m[1]).awaitPush(r.matcher(m[2]))
	}
	m := commandLine.FindStringSubmatch(line)
	if m == nil {
		return errors.New("invalid step; see README.md")
	}
	want := m[5]
	if strings.Contains(m[6], r.name) {
		want = m[7]
	}
	return r.command(m[1], m[2], m[3], want, m[4] == "~" && r.name == "real")
}

// command sends a command and checks the response. With retry, it does so until the response matches.
func (r *runner) command(who, command, arguments, want string, retry bool) error {
	matches, deadline := r.matcher(want), time.Now().Add(timeout)
	for {
		body := r.parse(arguments)
		if body["room"] == nil {
			body["room"] = r.room
		}
		got := r.conn(who).request(command, body)
		if matches(got) {
			return nil
		}
		if !retry || time.Now().After(deadline) {
			return fmt.Errorf("got %v", got)
		}
		time.Sleep(20 * time.Millisecond) // the cluster runs in other processes
	}
}

func (r *runner) matcher(expectation string) func(frame) bool {
	name, fields, _ := strings.Cut(expectation, " ")
	want := r.parse(fields)
	return func(f frame) bool { return f.name == name && r.vars.match(want, f.body) }
}

func (r *runner) parse(text string) object {
	o := object{}
	if text != "" {
		if err := json.Unmarshal([]byte(r.vars.expand(text)), &o); err != nil {
			r.t.Fatalf("%s: %v", text, err)
		}
	}
	return o
}

// conn returns a connection by its name in the script, and opens it on first use.
func (r *runner) conn(name string) *conn {
	if r.conns[name] == nil {
		user, _, _ := strings.Cut(name, "/")
		c := newConn(r.t, r.server.dial())
		if got := c.request("connect", object{"token": r.server.token(user)}); got.name != "connected" {
			r.t.Fatalf("connect %s: %v", name, got)
		}
		r.conns[name] = c
	}
	return r.conns[name]
}

func number(digits string) int {
	n, _ := strconv.Atoi(digits) // a pattern has checked them
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
