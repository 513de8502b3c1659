package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// A phoneCrowd is a process with clients on an SDK for phones. Their events go into the history of a load.
type phoneCrowd struct {
	load     *rig.Load
	commands *json.Encoder

	mu      sync.Mutex // guards members and their fields
	members map[string]*phoneMember
}

type phoneMember struct {
	room, region string
	publishes    bool
	sent, acked  int
	seq          uint64 // of the newest message that it has received
	failure      string // of a publish
}

func startPhoneCrowd(t *testing.T, l *rig.Load, driver []string) *phoneCrowd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), driver[0], driver[1:]...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, proc.Child(syscall.SIGKILL)
	in, err := cmd.StdinPipe()
	succeed(t, err)
	out, err := cmd.StdoutPipe()
	succeed(t, err)
	succeed(t, cmd.Start())
	c := &phoneCrowd{load: l, commands: json.NewEncoder(in), members: map[string]*phoneMember{}}
	var reading sync.WaitGroup
	reading.Go(func() { c.read(out) })
	t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it
		reading.Wait()
	})
	return c
}

func (c *phoneCrowd) read(out io.Reader) {
	for events := json.NewDecoder(out); ; {
		var e history.Event
		if events.Decode(&e) != nil {
			return
		}
		c.load.History.Add(e)
		c.mu.Lock()
		switch m := c.members[e.Client]; e.Kind {
		case history.Reconnect:
			m.region = e.Reason
		case history.Ack:
			m.acked++
		case history.Deliver:
			m.seq = e.Seq
		case history.Refused, history.Unknown:
			m.failure = e.Reason
		default:
		}
		c.mu.Unlock()
	}
}

// join adds a client, and waits until it is in its room.
func (c *phoneCrowd) join(t *testing.T, name string, m phoneMember, endpoints ...string) {
	t.Helper()
	token, err := c.load.Cluster.Token(name)
	succeed(t, err)
	c.mu.Lock()
	c.members[name] = &m
	c.mu.Unlock()
	succeed(t, c.commands.Encode(map[string]any{"client": name, "join": m.room, "token": token, "endpoints": endpoints}))
	c.await(t, "join", func(m *phoneMember) bool { return m.region != "" })
}

// publish lets the publishers send without waiting for acknowledgements, until stop is called.
func (c *phoneCrowd) publish(t *testing.T, every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(every) {
			for _, e := range c.nextMessages() {
				c.load.History.Add(e)
				_ = c.commands.Encode(map[string]string{"client": e.Client, "publish": e.ID}) // finish reports the missing acknowledgement
			}
		}
	})
	t.Cleanup(sending.Wait)
	return func() {
		cancel()
		sending.Wait()
	}
}

func (c *phoneCrowd) nextMessages() (sends []history.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, m := range c.members {
		if m.publishes {
			m.sent++
			sends = append(sends, history.Event{Kind: history.Send, Client: name, Room: m.room, ID: fmt.Sprintf("%s/%d", name, m.sent)})
		}
	}
	return sends
}

// await waits until done is true for all clients.
func (c *phoneCrowd) await(t *testing.T, what string, done func(*phoneMember) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, "the clients "+what, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for name, m := range c.members {
			if !done(m) {
				return fmt.Errorf("%s: %+v", name, *m)
			}
		}
		return nil
	})
}

// progress waits until all clients have received further messages, and the publishers have stored new ones.
func (c *phoneCrowd) progress(t *testing.T) {
	t.Helper()
	before := map[*phoneMember]phoneMember{}
	c.mu.Lock()
	for _, m := range c.members {
		before[m] = *m
	}
	c.mu.Unlock()
	c.await(t, "make progress", func(m *phoneMember) bool {
		return m.seq > before[m].seq+20 && (!m.publishes || m.acked > before[m].sent)
	})
}

// finish requires that every message is stored and has reached every client, and runs the checker.
func (c *phoneCrowd) finish(t *testing.T) {
	t.Helper()
	c.await(t, "get all acknowledgements", func(m *phoneMember) bool { return m.acked == m.sent })
	heads := logEnds(c.load.Complete(t))
	c.await(t, "read to the end", func(m *phoneMember) bool { return m.seq == heads[m.room] })
	if report := c.load.Check(t, c.load.History.Events()); report.Gaps > 0 {
		t.Errorf("%d gaps, although the rooms keep everything", report.Gaps)
	}
}
