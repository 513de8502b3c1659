package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/region"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// lobby is a room with high rate limits. The built-in policy would slow the talkers
// down.
const lobby = "bench-lobby"

// A talker publishes all the time and records what it receives.
type talker struct {
	*client.Client
	name string

	mu     sync.Mutex // guards the fields below
	read   []client.Message
	acked  map[uint64]string // text by seq
	broken []string          // problems that a user would have noticed
}

func (k *talker) note(format string, args ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken = append(k.broken, fmt.Sprintf(format, args...))
}

// join connects through one edge only. The SDK learns the other ones.
func join(t *testing.T, host, name string) *talker {
	t.Helper()
	k := &talker{name: name, acked: map[uint64]string{}}
	var err error
	k.Client, err = client.Dial(t.Context(), client.Config{
		Endpoints: []string{"ws://" + host + "/v1/ws"},
		Token:     func(context.Context) (string, error) { return "anonymous:" + name, nil },
		OnState: func(s client.State) {
			if s.Phase == client.Waiting {
				k.note("disconnected from %s: %v", s.Endpoint, s.Err)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Close() })
	_, err = k.Join(t.Context(), lobby, client.JoinOptions{Recent: 1000}, client.Events{
		OnMessages: func(list []client.Message) {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.read = append(k.read, list...)
		},
		OnGap: func(g client.Gap) { k.note("gap %+v", g) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// talk publishes one message after another until ctx ends.
func (k *talker) talk(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		text := fmt.Sprint(k.name, " ", n)
		ack, err := k.Publish(context.WithoutCancel(ctx), lobby, client.Message{Text: text})
		if err != nil {
			k.note("publish %d: %v", n, err)
			return
		}
		k.mu.Lock()
		if other, twice := k.acked[ack.Seq]; twice {
			k.broken = append(k.broken, fmt.Sprintf("%d was acknowledged for %q and %q", ack.Seq, other, text))
		}
		k.acked[ack.Seq] = text
		k.mu.Unlock()
		time.Sleep(50 * time.Millisecond) // a steady stream, so that every step of a drain affects some messages
	}
}

func (k *talker) count() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.read)
}

// An operatorShell runs "barrage region" with the settings from the greeting.
type operatorShell struct {
	t     *testing.T
	flags []string
}

func (r *running) shell(t *testing.T) operatorShell {
	t.Helper()
	at := r.printed(t, printedServer)
	return operatorShell{t, []string{"--server", at[0], "--tls", at[1]}}
}

func (o operatorShell) run(args ...string) string {
	o.t.Helper()
	var out, diagnostics bytes.Buffer
	if err := region.Command().Run(o.t.Context(), append(args, o.flags...), &out, &diagnostics); err != nil {
		o.t.Fatalf("barrage region %s: %v\n%s%s", strings.Join(args, " "), err, out.String(), diagnostics.String())
	}
	return out.String()
}

// A shownRegion is a part of what "barrage region show --json" prints.
type shownRegion struct {
	Leads []uint32
	Edges []struct{}
}

func (o operatorShell) show(name string) (r shownRegion) {
	o.t.Helper()
	if err := json.Unmarshal([]byte(o.run("show", name, "--json")), &r); err != nil {
		o.t.Fatal(err)
	}
	return r
}

// leadsRooms reports whether the room shard is led in a region. Control has no home.
func (o operatorShell) leadsRooms(name string) bool {
	o.t.Helper()
	return slices.Contains(o.show(name).Leads, 1)
}

// The home region of all leaders is drained while its clients publish. Clients and
// leaders move to other regions, and no client notices an error.
func TestRegionDrainIsTransparent(t *testing.T) {
	need.Tier(t, need.Slow)
	const talkers = 12
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "10ms")
	hosts := dev.hosts()
	operator := dev.shell(t)
	await.True(t, "the leaders are at home", func() bool { return operator.leadsRooms("eu") })

	all := []*talker{join(t, hosts[1], "watcher")}
	for i := range talkers {
		all = append(all, join(t, hosts[0], fmt.Sprint("talker-", i)))
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var talking sync.WaitGroup
	for _, k := range all[1:] {
		talking.Go(func() { k.talk(ctx) })
	}
	await.True(t, "everybody talks", func() bool { return all[0].count() > 10*talkers })

	began := time.Now()
	t.Logf("barrage region drain eu:\n%s", operator.run("drain", "eu"))
	took, before := time.Since(began), all[0].count()
	regions := map[string]int{}
	for _, k := range all {
		// The old edge may count a client as gone before the client has noted its new session.
		await.True(t, k.name+" has left eu", func() bool { return k.Session().Region != "eu" })
		regions[k.Session().Region]++
	}
	if regions["eu"] > 0 || regions["us"]+regions["ap"] != len(all) {
		t.Errorf("clients are in %v", regions)
	}
	if n := len(operator.show("eu").Leads); n > 0 {
		t.Errorf("%d shards are led in a drained region", n)
	}
	if late := join(t, hosts[0], "late"); late.Session().Region == "eu" {
		t.Error("a drained region accepted a new client")
	}
	await.True(t, "they go on talking", func() bool { return all[0].count() > before+5*talkers })

	operator.run("return", "eu")
	await.True(t, "the region takes clients", func() bool {
		late := dial(t, hosts[0], "late")
		defer late.Close()
		return late.Session().Region == "eu"
	})
	await.True(t, "the leaders are at home again", func() bool { return operator.leadsRooms("eu") })
	stop()
	talking.Wait()
	published := account(t, all)
	t.Logf("%d clients and all leaders left eu in %v, now in %v; %d messages, none lost or doubled", talkers, took.Round(100*time.Millisecond), regions, published)
}

// account checks that every talker has received each acknowledged message once, in
// order.
func account(t *testing.T, all []*talker) (published int) {
	t.Helper()
	texts := map[uint64]string{}
	for _, k := range all {
		k.mu.Lock()
		for seq, text := range k.acked {
			if other, twice := texts[seq]; twice {
				t.Errorf("%d was acknowledged for %q and %q", seq, other, text)
			}
			texts[seq] = text
		}
		for _, b := range k.broken {
			t.Errorf("%s: %s", k.name, b)
		}
		k.mu.Unlock()
	}
	for _, k := range all {
		await.True(t, k.name+" has read everything", func() bool { return k.count() >= len(texts) })
		for i, m := range k.read {
			if m.Seq != k.read[0].Seq+uint64(i) || m.Text != texts[m.Seq] {
				t.Fatalf("%s: message %d is %d %q, where %q was acknowledged", k.name, i+1, m.Seq, m.Text, texts[m.Seq])
			}
		}
	}
	return len(texts)
}
