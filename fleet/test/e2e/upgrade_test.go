package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cluster of the last release is upgraded to the working tree process by process, rolled back
// and upgraded again, while clients of both versions publish.
func TestUpgradeUnderLoad(t *testing.T) {
	need.Tier(t, need.Upgrade)
	newUpgrade(t, releases[len(releases)-1]).roll(t, 1)
}

// The same test with several rollbacks.
func TestFullUpgradesAndRollbacks(t *testing.T) {
	need.Tier(t, need.Full)
	newUpgrade(t, releases[len(releases)-1]).roll(t, 3)
}

// The working tree opens the data of earlier releases, and serves their clients. All nodes are
// stopped first, so that none can get from another one what it could not read itself.
func TestUpgradeOfOlderData(t *testing.T) {
	need.Tier(t, need.Upgrade)
	for _, r := range releases[:len(releases)-1] {
		t.Run(r.name, func(t *testing.T) {
			u := newUpgrade(t, r)
			l := u.load(t)
			l.quiesce(t)
			for _, p := range slices.Backward(u.all()) {
				p.stop(settle)
				p.bin = u.new
				p.env = append(p.env, "BARRAGE_LEVEL_AFTER=1h") // leaves time for the hold
			}
			launch(t, u.cores...)
			launch(t, u.edges...)
			talk := u.talk(t)
			l.resume()
			u.hold(t)
			u.check(t, "after the upgrade")
			u.release(t, l)
			u.grow(t)
			u.check(t, "at the new level")
			endTalk(t, talk)
			l.finish(t)
		})
	}
}

// Every room stays in the shard in which a release has stored it, before and after the cluster gets routes.
func TestFullUpgradeKeepsTheRoutes(t *testing.T) {
	need.Tier(t, need.Full)
	for _, r := range releases {
		for _, shards := range []int{1, 8} {
			t.Run(fmt.Sprint(r, " with ", shards), func(t *testing.T) {
				const rooms = 200
				c := startCluster(t, clusterOptions{program: r.program(t), shards: shards})
				c.fillInChunks(t, rooms, 1)
				for _, p := range slices.Backward(c.all()) {
					p.stop(settle)
					p.bin, p.env = barrage(t, ""), append(p.env, "BARRAGE_LEVEL_AFTER=0s")
				}
				launch(t, c.cores...)
				launch(t, c.edges...)
				c.fillInChunks(t, rooms, 1)
				o := c.command(t, 0)
				o.atLevel(t, rpc.LevelPlacements)
				o.run(t, "placement", "split", "1")
				c.fillInChunks(t, rooms, 1)
				c.askUntil(t, "each room exists once, with three messages", func(ctx context.Context, op rpc.OperatorClient) error {
					list, err := op.ListRooms(ctx, &rpc.ListRoomsRequest{Limit: 2 * rooms})
					if err == nil && (len(list.GetRooms()) != rooms || slices.ContainsFunc(list.GetRooms(), func(d *rpc.RoomDetail) bool { return d.GetHead() != 3 })) {
						err = fmt.Errorf("%d rooms: %.500s", len(list.GetRooms()), list)
					}
					return err
				})
			})
		}
	}
}

// In a copy of the repository without its history, the error says what is missing.
func TestUpgradeWithoutHistory(t *testing.T) {
	need.Tier(t, need.Upgrade)
	_, err := release{name: "lost", commit: strings.Repeat("0", 40)}.build()
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v", err)
	}
}

// An upgrade is a cluster that is being upgraded from a release to the working tree.
type upgrade struct {
	*cluster
	from     release
	old, new string // the programs
	archive  archive
	checks   int
}

// archive is a room that does not change while the processes are replaced. It holds the
// contents that every node must report.
type archive struct {
	size  int               // messages, with those that retract others
	told  map[string]string // by command
	audit []view.Audit
}

const (
	archived    = "archive"
	archiveSize = 20 // messages
	mutedUser   = "loud"
	purgedUser  = "spammer"
	blockedWord = "forbiddenword"
)

func newUpgrade(t *testing.T, from release) *upgrade {
	t.Helper()
	u := &upgrade{from: from, old: from.program(t), new: barrage(t, "")}
	keys := t.TempDir()
	owner := operator{bin: u.old}
	owner.tool(t, "filter", "key", "--out", keys)
	u.cluster = startCluster(t, clusterOptions{program: u.old, edge: []string{"--filter-keys", filepath.Join(keys, "filter.pub")}})
	for _, p := range u.cores { // passed at startup to versions that support it
		p.env = append(p.env, "BARRAGE_LEVEL_AFTER=0s")
	}
	owner = u.as(u.old, 0)
	owner.run(t, "filter", "push", wordList(t, "block", blockedWord), "--set", "rules", "--key", filepath.Join(keys, "filter.key"))

	v := u.enter(t, 0, "writer")
	u.archive.size = archiveSize + 1
	for i := range archiveSize {
		v.say(t, fmt.Sprintf("message %d", i+1))
	}
	owner.run(t, "room", "mute", archived, mutedUser, "--reason", "too loud")
	owner.run(t, "room", "retract", archived, "3", "--reason", "off topic")
	v.hears(t, archiveSize+1)
	if from.level >= 2 {
		u.awaitLevel(t, from.level)
		u.enter(t, 0, purgedUser).say(t, "spam")
		owner.run(t, "room", "purge", archived, purgedUser, "--reason", "spam")
		owner.run(t, "room", "ban", "closed:*", mutedUser, "--reason", "everywhere")
		u.askUntil(t, "add a webhook", func(ctx context.Context, op rpc.OperatorClient) error {
			// No federation process runs, so nothing is sent, and the shards keep the events.
			hook := &rpc.Webhook{Name: "archive", Url: "http://127.0.0.1/", Rooms: []string{archived}}
			res, err := op.SetWebhook(ctx, &rpc.PutWebhook{Webhook: hook})
			return cmp.Or(err, res.Err())
		})
		u.archive.size += 2
		v.hears(t, uint64(u.archive.size))
	}
	u.archive.told = u.tell(t, owner)
	u.archive.audit = audit(t, owner)
	if n := strings.Count(u.archive.told["room history"], `"seq"`); n != u.archive.size || len(u.archive.audit) < 5 {
		t.Fatalf("the archive has %d messages and %d audit records", n, len(u.archive.audit))
	}
	return u
}

// as returns an operator that runs the commands of a program against a core node.
func (u *upgrade) as(program string, core int) operator {
	return operator{bin: program, server: u.addresses[core], dir: u.operatorDir}
}

// enter joins the archive at an edge.
func (u *upgrade) enter(t *testing.T, edge int, name string) *viewer {
	t.Helper()
	v := connect(t, u.endpoints[2*edge], name, u.token)
	if err := v.join(t.Context(), archived, client.JoinOptions{Recent: 1}); err != nil {
		t.Fatal(err)
	}
	return v
}

// addedToHistory matches what "room history" prints, but the releases did not: a member, and a note on standard error.
var addedToHistory = regexp.MustCompile(`(?m)^( *"time_ms": \d+,|.*: warning: there are more; .*)\n`)

// tell returns the output of commands about the archive and about the settings of all rooms.
func (u *upgrade) tell(t *testing.T, o operator) map[string]string {
	t.Helper()
	history := o.run(t, "room", "history", archived, "--limit", fmt.Sprint(u.archive.size), "--from", "1", "-o", "json")
	told := map[string]string{
		"room history":   addedToHistory.ReplaceAllString(history, ""),
		"room sanctions": o.run(t, "room", "sanctions", archived, "-o", "json"),
		"room policy":    o.run(t, "room", "policy", "show", "-o", "json"),
	}
	if u.from.level >= 2 {
		told["room sanctions *"] = o.run(t, "room", "sanctions", "*", "-o", "json")
		u.askUntil(t, "read the webhooks", func(ctx context.Context, op rpc.OperatorClient) error {
			st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			if err == nil && len(st.GetState().GetWebhooks().GetWebhooks()) != 1 {
				err = errors.New("the webhook is missing")
			}
			told["webhooks"] = st.GetState().GetWebhooks().String()
			return err
		})
	}
	var rules struct {
		Sets json.RawMessage `json:"sets"`
	}
	text := o.run(t, "filter", "status", "--json")
	if err := json.Unmarshal([]byte(text), &rules); err != nil {
		t.Fatalf("filter status: %v\n%s", err, text)
	}
	told["filter status"] = string(rules.Sets)
	return told
}

func audit(t *testing.T, o operator) (records []view.Audit) {
	t.Helper()
	text := o.run(t, "room", "audit", "--limit", "10000", "-o", "json")
	if err := json.Unmarshal([]byte(text), &records); err != nil {
		t.Fatalf("room audit: %v\n%s", err, text)
	}
	for i := range records {
		records[i].TimeMS, records[i].Summary = 0, "" // derived from the other fields; the releases do not print them
	}
	return records
}

// check compares what every node reports with what the release had stored, using the commands
// of both programs in turn. Edges must keep the rules and the sanction, and a message key must
// be recognised through any edge.
func (u *upgrade) check(t *testing.T, when string) {
	t.Helper()
	for i := range u.cores {
		name, program := "old", u.old
		if (i+u.checks)%2 > 0 {
			name, program = "new", u.new
		}
		o := u.as(program, i)
		for command, told := range u.tell(t, o) {
			if want := u.archive.told[command]; told != want {
				t.Errorf("%s: %s answers the %s command %q with\n%s\nwant\n%s", when, u.cores[i].name, name, command, told, want)
			}
		}
		u.sameAudit(t, o, fmt.Sprintf("%s: the audit log of %s, by the %s command", when, u.cores[i].name, name))
	}
	u.checks++
	once := client.Message{Key: fmt.Sprintf("check-%d", u.checks), Text: "once, " + when}
	var first client.Ack
	for i := range u.edges {
		v := u.enter(t, i, "writer")
		v.refused(t, "a "+blockedWord, protocol.Blocked)
		u.enter(t, i, mutedUser).refused(t, "hello", protocol.Muted)
		ctx, cancel := context.WithTimeout(t.Context(), settle)
		ack, err := v.room.Publish(ctx, once)
		cancel()
		switch {
		case err != nil:
			t.Errorf("%s: publish at %s: %v", when, u.edges[i].name, err)
		case i == 0:
			first = ack
		case !ack.Duplicate || ack.Seq != first.Seq:
			t.Errorf("%s: a repeated key at %s is message %d (duplicate: %v), want %d", when, u.edges[i].name, ack.Seq, ack.Duplicate, first.Seq)
		}
		v.leave()
	}
}

// sameAudit waits until a node has the records that another one had, and compares them. All
// versions must write the same audit records.
func (u *upgrade) sameAudit(t *testing.T, o operator, what string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	eventually(t, ctx, what, func() error {
		records := audit(t, o)
		for _, want := range u.archive.audit {
			if !slices.Contains(records, want) {
				return fmt.Errorf("%+v is missing or differs", want)
			}
		}
		return nil
	})
}

// hold keeps the level of the release, so that a rollback remains possible.
func (u *upgrade) hold(t *testing.T) {
	t.Helper()
	says(t, u.as(u.new, 1).run(t, "core", "level", "hold", "we", "try", "it"), fmt.Sprintf("level %d, pinned by", u.from.level), "we try it")
	if u.from.level < rpc.LevelPlacements {
		u.as(u.new, 1).fail(t, []string{"barrage core level"}, "placement", "split", "1")
	}
}

// grow moves the archive, which the release has stored, to a shard of its own.
func (u *upgrade) grow(t *testing.T) {
	t.Helper()
	o := u.as(u.new, 0)
	o.run(t, "placement", "add", "old", "--survive", "zone")
	var policies *rpc.Policies
	u.askUntil(t, "read the policies", func(ctx context.Context, op rpc.OperatorClient) (err error) {
		policies, err = op.GetPolicies(ctx, &rpc.StatusRequest{})
		return err
	})
	u.setPolicies(t, append([]*rpc.Policy{{Pattern: archived, Placement: "old"}}, policies.GetPolicies()...)...)
	u.awaitLayout(t, settle)
	u.archive.told["room policy"] = u.tell(t, o)["room policy"]
}

// release lets the level rise. If the working tree has a higher level than the release, the
// release must then refuse to start.
func (u *upgrade) release(t *testing.T, l *load) {
	t.Helper()
	says(t, u.as(u.new, 2).run(t, "core", "level"), fmt.Sprintf("level %d, pinned by", u.from.level), "we try it")
	u.as(u.new, 2).run(t, "core", "level", "release")
	u.awaitLevel(t, rpc.Level)
	// The nodes have changed their versions at different entries. A replica that differs stops serving, so both
	// versions must have stored the same bytes.
	u.as(u.new, 0).run(t, "core", "compare", "--timeout", settle.String())
	if u.from.level == rpc.Level {
		return
	}
	p := u.cores[2]
	p.stop(settle)
	p.bin = u.old
	p.start(t)
	if !p.wait(settle) {
		t.Fatalf("%s runs the release on data that it does not understand:\n%s", p.name, p.tail(10))
	}
	says(t, p.tail(3), "start a newer version")
	p.bin = u.new
	launch(t, p)
	l.progress(t, 100)
}

func (u *upgrade) awaitLevel(t *testing.T, level uint32) {
	t.Helper()
	u.askUntil(t, fmt.Sprintf("all shards are at level %d", level), func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		for _, n := range st.GetNodes() {
			for _, s := range n.GetShards() {
				if s.GetLevel() != level {
					return fmt.Errorf("shard %d of %s is at level %d", s.GetShard(), n.GetNode().GetId(), s.GetLevel())
				}
			}
		}
		return err
	})
}

// load starts clients of the working tree, and returns when they have published some messages.
func (u *upgrade) load(t *testing.T) *load {
	t.Helper()
	l := startLoad(t, u.cluster, loadOptions{rooms: 20, perRoom: 3, pause: 200 * time.Millisecond, seed: seed(t)})
	l.progress(t, 300)
	return l
}

// roll upgrades to the working tree under load, with the given number of complete rollbacks.
func (u *upgrade) roll(t *testing.T, rollbacks int) {
	t.Helper()
	began := time.Now()
	talk, l := u.talk(t), u.load(t)
	replace := func(program string, parts ...*process) {
		t.Helper()
		for _, p := range parts {
			p.stop(settle)
			p.bin = program
			launch(t, p)
			t.Logf("%5s: %s runs %s, and 100 messages took %v", time.Since(began).Round(time.Second), p.name, filepath.Base(program), l.progress(t, 100).Round(time.Millisecond))
		}
	}
	replace(u.new, u.edges[0])
	u.check(t, "with one new edge")
	replace(u.new, u.cores[:2]...)
	u.hold(t)
	u.archive.audit = audit(t, u.as(u.old, 2))
	u.check(t, "with two new nodes")
	replace(u.new, u.cores[2])
	u.check(t, "with an old edge")
	replace(u.new, u.edges[1])
	for range rollbacks {
		replace(u.old, u.all()...)
		u.check(t, "after the rollback")
		replace(u.new, u.all()...)
	}
	u.release(t, l)
	u.grow(t)
	u.check(t, "at the end")
	endTalk(t, talk)
	l.finish(t)
}

// talk runs clients of the release, which publish and account for every message until they are
// interrupted.
func (u *upgrade) talk(t *testing.T) *process {
	t.Helper()
	p := newProcess(t, "talk", u.old, "", "bench", "soak", "--server", strings.Join(u.endpoints, ","),
		"--token-key", u.keyFile, "--clients", "8", "--rooms", "2", "--duration", "1h")
	p.start(t)
	return p
}

// endTalk interrupts the release's clients, which must have found no fault.
func endTalk(t *testing.T, talk *process) {
	t.Helper()
	talk.signal(syscall.SIGINT)
	if !talk.wait(2 * settle) {
		t.Fatal("the release's clients do not end")
	}
	if err := talk.failure(); err != nil {
		t.Errorf("the release's clients: %v\n%s", err, talk.tail(40))
	}
}

// failure returns the outcome of a process that has exited.
func (p *process) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done == nil {
		return errors.New("it was not started")
	}
	return p.err
}
