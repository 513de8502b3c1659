package room_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestRandomLogs applies random logs to two replicas. One runs without interruption. The other is sometimes loaded
// again, from its own store or from a snapshot of the first one. Both must have the same effects and the same store,
// and the observer checks the effects against the guarantees.
func TestRandomLogs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}, dense: rapid.Bool().Draw(t, "dense")}
		a, b := newReplica(), newReplica()
		for _, r := range []*replica{a, b} {
			r.SetLimits(4, 3, 40, 12)
			r.SetModerationLimits(3, 6, 3, 5)
			r.SetEventLimit(2000)
			r.SetCooldownLimit(maxCooldowns)
		}
		o := newObserver()
		o.level = rapid.SampledFrom([]uint32{3, 2, 3, 1}).Draw(t, "level")
		if o.level > 1 {
			a.must(0, fromLeader(raiseLevel(o.level)))
			b.must(0, fromLeader(raiseLevel(o.level)))
		}
		for _, name := range roomNames[rapid.IntRange(0, 2).Draw(t, "rooms without slow mode"):2] {
			o.slow[name] = 5000
			slow := fromLeader(moderate(&rpc.Moderate{Room: name, Actor: "op", Rank: 3, Action: "slow", DurationMs: 5000}))
			a.must(0, slow)
			b.must(0, slow)
		}
		for n := range rapid.IntRange(5, 60).Draw(t, "entries") {
			entry := g.entry()
			if rapid.IntRange(0, 7).Draw(t, "restart") == 0 {
				if rapid.Bool().Draw(t, "snapshot") {
					b.store = *a.store.Clone()
				}
				if err := b.Load(&b.store); err != nil {
					t.Fatalf("entry %d: load: %v", n, err)
				}
			}
			before := a.store.Clone()
			quiet := a.Due() == 0 || a.Due() > g.time
			ea, err := a.applyEntry(entry)
			if err != nil {
				t.Fatalf("entry %d: %v", n, err)
			}
			eb, err := b.applyEntry(entry)
			if err != nil {
				t.Fatalf("entry %d: %v", n, err)
			}
			if da, db := describe(ea), describe(eb); da != db {
				t.Fatalf("entry %d: effects differ:\n%s\nafter a restart:\n%s", n, da, db)
			}
			if key := a.store.Diff(&b.store); key != nil {
				t.Fatalf("entry %d: stores differ at %q", n, key)
			}
			for _, r := range []*replica{a, b} {
				if err := r.Check(&r.store); err != nil {
					t.Fatalf("entry %d: %v", n, err)
				}
			}
			if quiet && allReset(ea) {
				before.Delete([]byte{'m'})
				after := a.store.Clone()
				after.Delete([]byte{'m'})
				// The tick for a cooldown is due up to a second after its end, so any entry may remove it earlier.
				for _, store := range []machine.Batch{before, after} {
					store.DeleteRange([]byte{'z'}, []byte{'z' + 1})
				}
				if key := before.Diff(after); key != nil {
					t.Fatalf("entry %d: refused batches changed %q", n, key)
				}
			}
			o.wallMS = ea.Time - g.behind
			if err := o.see(ea, g.sent); err != nil {
				t.Fatalf("entry %d: %v\n%s", n, err, describe(ea))
			}
			if err := o.compare(a); err != nil {
				t.Fatalf("entry %d: %v", n, err)
			}
			g.learn(ea)
		}
	})
}

// TestDeferredWrites applies random logs to a replica that writes after every entry, and to one that writes now and
// then. Whenever the second one has written, the stores are the same, and it can start again from its own.
func TestDeferredWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}}
		eager, lazy := newReplica(), newReplica()
		for _, r := range []*replica{eager, lazy} {
			r.SetLimits(4, 3, 40, 12)
			r.SetEventLimit(2000)
			r.must(0, fromLeader(raiseLevel(rpc.Level)))
		}
		every := rapid.IntRange(2, 30).Draw(t, "entries between writes")
		for n := 1; n <= 60; n++ {
			entry := g.entry()
			effects, err := eager.applyEntry(entry)
			if err != nil {
				t.Fatal(err)
			}
			g.learn(effects)
			if _, err := lazy.ApplyDeferred(eager.index, entry, &lazy.store); err != nil {
				t.Fatal(err)
			}
			if n%every != 0 && !lazy.Urgent() {
				continue
			}
			lazy.WriteDeferred(&lazy.store)
			if key := eager.store.Diff(&lazy.store); key != nil || lazy.DeferredBytes() != 0 {
				t.Fatalf("entry %d: stores differ at %q, and %d bytes are left", n, key, lazy.DeferredBytes())
			}
			if rapid.Bool().Draw(t, "restart") {
				if err := lazy.Load(&lazy.store); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

func allReset(e *room.Effects) bool {
	return !slices.ContainsFunc(e.EdgeBatches, func(s room.EdgeBatchResult) bool { return s.Reset == protocol.OK })
}

// generator creates entries that are similar to those of real edges. The edges number their commands, start new
// generations, and sometimes send old commands again.
type generator struct {
	dense     bool // few names and short times, so that commands meet each other's sanctions and pauses
	t         *rapid.T
	time      int64
	version   uint64
	hooked    bool // the test sets the webhooks
	lanes     map[uint64]*laneModel
	published []sentCommand
	sent      [][]sentCommand // of the entry, by edge batch
	behind    int64           // by how much the wall-clock time in the entries is behind time
}

type laneModel struct{ generation, next uint64 }

// sentCommand is a publish, a release or a moderation as the generator sent it.
type sentCommand struct {
	publish         bool
	lease           bool
	room, user, key string
	body            string
	rank, verdict   uint32
	service, masked bool
	releases        []string
	moderate        *rpc.Moderate
	patterns        *rpc.PatternSanctions
}

var (
	roomNames = []string{"a", "b", "c", "d", "e"}
	userNames = []string{"u", "v", "w", "x"}
)

func (g *generator) entry() []byte {
	passes := []int64{0, 0, 1, 100, 900, 1500, 4000, 30_000, 121_000}
	if g.dense {
		passes = passes[:5]
	}
	g.time += rapid.SampledFrom(passes).Draw(g.t, "passes")
	var batches []byte
	g.sent = nil
	for range rapid.IntRange(0, 3).Draw(g.t, "batches") {
		edge := uint64(rapid.IntRange(0, 4).Draw(g.t, "edge"))
		if edge == 0 {
			c, s := g.leaderCommand()
			g.sent = append(g.sent, []sentCommand{s})
			batches = append(batches, fromLeader(c)...)
			continue
		}
		l := g.lanes[edge]
		if l == nil {
			l = &laneModel{generation: 1, next: 1}
			g.lanes[edge] = l
		}
		generation, first := l.generation, l.next
		switch rapid.IntRange(0, 11).Draw(g.t, "order") {
		case 0: // a late copy or a gap
			first = uint64(rapid.IntRange(1, 9).Draw(g.t, "first"))
		case 1:
			generation = uint64(rapid.IntRange(0, 3).Draw(g.t, "generation"))
		case 2:
			l.generation++
			generation, first = l.generation, 1
		}
		var commands [][]byte
		var sent []sentCommand
		if first == 1 {
			commands, sent = append(commands, lease("e", 5000)), append(sent, sentCommand{lease: true})
		}
		for range rapid.IntRange(0, 4).Draw(g.t, "commands") {
			c, s := g.command()
			commands, sent = append(commands, c), append(sent, s)
		}
		batches = append(batches, fromEdge(laneAt{edge: edge, generation: generation, first: first}, commands...)...)
		g.sent = append(g.sent, sent)
	}
	return room.AppendEntry(nil, g.time, append(g.wallTime(), batches...))
}

// wallTime returns the wall-clock time that most entries contain. It sometimes jumps forward or back.
func (g *generator) wallTime() []byte {
	const jump = 90_000_000
	behind := rapid.SampledFrom([]int64{g.behind, g.behind, g.behind, 0, 7, -7, 500, -jump}).Draw(g.t, "behind")
	if g.time-behind <= 0 || behind == g.behind && rapid.IntRange(0, 3).Draw(g.t, "silent") == 0 {
		return nil
	}
	g.behind = behind
	return wallTime(g.time - behind)
}

func (g *generator) command() ([]byte, sentCommand) {
	pick := func(from []string) string { return rapid.SampledFrom(from).Draw(g.t, "name") }
	switch rapid.IntRange(0, 11).Draw(g.t, "op") {
	case 10, 11:
		m := g.moderation()
		return moderate(m), sentCommand{moderate: m}
	case 0:
		st := &rpc.RoomPresence{Room: pick(roomNames), Replace: rapid.Bool().Draw(g.t, "replace")}
		for range rapid.IntRange(0, 3).Draw(g.t, "users") {
			st.Users = append(st.Users, &rpc.UserPresence{
				User: pick(userNames), Name: pick(userNames), Sessions: uint32(rapid.IntRange(0, 2).Draw(g.t, "sessions")),
			})
		}
		st.Sessions = uint32(rapid.IntRange(0, 4).Draw(g.t, "sessions"))
		return presence(st), sentCommand{}
	case 1:
		rooms := []string{pick(roomNames)}
		for _, user := range userNames[:rapid.IntRange(0, len(userNames)).Draw(g.t, "users")] {
			rooms = append(rooms, rpc.UserInRoom(rooms[0], user))
		}
		return release(rooms...), sentCommand{releases: rooms}
	case 2:
		return rapid.SliceOfN(rapid.ByteRange(0, 40), 0, 6).Filter(room.Known).Draw(g.t, "garbage"), sentCommand{}
	default:
		return g.publish()
	}
}

// publish returns a new message, a retry, another message with a used key, or a look-up of one of these.
func (g *generator) publish() ([]byte, sentCommand) {
	s := sentCommand{
		publish: true, key: fmt.Sprint(len(g.published)),
		room: g.name(roomNames, "room"), user: g.name(userNames, "user"),
		body: rapid.SampledFrom([]string{"x", "y", strings.Repeat("z", 80)}).Draw(g.t, "text"),
	}
	if n := len(g.published); n > 0 {
		earlier := g.published[n-rapid.IntRange(1, min(n, 8)).Draw(g.t, "earlier")]
		switch rapid.IntRange(0, 7).Draw(g.t, "again") {
		case 0, 1:
			s.room, s.user = earlier.room, earlier.user
		case 2, 3:
			s = earlier
		case 4:
			s.room, s.user, s.key = earlier.room, earlier.user, earlier.key
		}
	}
	s.rank = uint32(rapid.SampledFrom([]int{0, 0, 0, 1, 2}).Draw(g.t, "rank"))
	s.verdict = rapid.SampledFrom([]uint32{0, 0, rpc.VerdictMask, rpc.VerdictShadow, rpc.VerdictRefused}).Draw(g.t, "verdict")
	s.service, s.masked = rapid.IntRange(0, 9).Draw(g.t, "service") == 9, s.verdict == rpc.VerdictMask
	g.published = append(g.published, s)
	p := &rpc.Publish{
		Room: s.room, User: s.user, Key: s.key, Body: protocol.AppendBody(nil, s.user, "", "", s.body, nil),
		Rank: s.rank, Verdict: s.verdict, Rules: uint64(s.verdict), Service: s.service,
	}
	switch s.verdict {
	case rpc.VerdictMask:
		p.Origin, p.Body = protocol.BodyHash(p.Body), protocol.AppendBody(nil, s.user, "", "", "*", nil)
	case rpc.VerdictRefused:
		p.Origin, p.Body = protocol.BodyHash(p.Body), nil
	}
	return encode(&rpc.Command{Op: &rpc.Command_Publish{Publish: p}}), s
}

func (g *generator) moderation() *rpc.Moderate {
	m := &rpc.Moderate{
		Room: g.name(roomNames, "room"), Actor: g.name(userNames, "actor"),
		Rank:   uint32(rapid.IntRange(0, int(rpc.Rank_BACK_END)).Draw(g.t, "rank")),
		Action: rapid.SampledFrom([]string{"retract", "slow", "retract", "mute", "unmute", "ban", "unban", "out", "purge", "clear"}).Draw(g.t, "action"),
		Purge:  rapid.Bool().Draw(g.t, "purge"),
		User:   g.name(userNames, "user"), Seq: uint64(rapid.IntRange(0, 12).Draw(g.t, "seq")),
		DurationMs: uint64(rapid.SampledFrom([]int{0, 1, 1500, 60_000}).Draw(g.t, "duration")),
		Reason:     rapid.SampledFrom([]string{"", "rude"}).Draw(g.t, "reason"),
	}
	if m.Action == rpc.ActionOut && rapid.IntRange(0, 3).Draw(g.t, "by anybody") < 3 {
		m.Rank = uint32(rpc.Rank_BACK_END)
	}
	return m
}

func (g *generator) name(from []string, label string) string {
	if g.dense {
		from = from[:2]
	}
	return rapid.SampledFrom(from).Draw(g.t, label)
}

func (g *generator) leaderCommand() ([]byte, sentCommand) {
	if rapid.IntRange(0, 4).Draw(g.t, "operator") == 0 {
		m := g.moderation()
		return moderate(m), sentCommand{moderate: m}
	}
	if rapid.IntRange(0, 6).Draw(g.t, "patterns") == 0 {
		p := g.patterns()
		return encode(&rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: p}}), sentCommand{patterns: p}
	}
	return g.leaderDuty(), sentCommand{}
}

func (g *generator) patterns() *rpc.PatternSanctions {
	p := &rpc.PatternSanctions{Version: uint64(rapid.IntRange(0, 9).Draw(g.t, "version"))}
	for range rapid.IntRange(0, 2).Draw(g.t, "sanctions") {
		p.Sanctions = append(p.Sanctions, &rpc.Sanction{
			Rooms: rapid.SampledFrom([]string{"*", "a*", "*b"}).Draw(g.t, "rooms"), User: rapid.SampledFrom(userNames).Draw(g.t, "user"),
			Action: rapid.SampledFrom([]string{"mute", "ban"}).Draw(g.t, "action"), Rank: 3,
		})
	}
	return p
}

func (g *generator) leaderDuty() []byte {
	switch rapid.IntRange(0, 7).Draw(g.t, "leader") {
	case 6:
		return g.webhooks()
	case 7:
		return delivered(&rpc.EventsCursor{
			Webhook: rapid.SampledFrom([]string{"a", "b"}).Draw(g.t, "webhook"), Queue: room.QueueOf(rapid.SampledFrom(roomNames).Draw(g.t, "room")),
			Cursor: uint64(rapid.IntRange(0, 80).Draw(g.t, "cursor")),
		})
	case 0:
		return term()
	case 1:
		if rapid.Bool().Draw(g.t, "newer") {
			g.version++
		}
		p := &rpc.Policy{
			Pattern:        rapid.SampledFrom([]string{"*", "a", "z"}).Draw(g.t, "pattern"),
			RetainMessages: uint32(rapid.IntRange(0, 4).Draw(g.t, "messages")),
			RetainBytes:    uint64(rapid.SampledFrom([]int{0, 50, 150}).Draw(g.t, "bytes")),
			RetainAgeMs:    uint64(rapid.SampledFrom([]int{0, 1000, 200_000}).Draw(g.t, "age")),
			RosterLimit:    uint32(rapid.IntRange(0, 3).Draw(g.t, "roster")),
			PublishRate:    uint32(rapid.IntRange(0, 2).Draw(g.t, "rate")),
			PublishBurst:   uint32(rapid.IntRange(0, 3).Draw(g.t, "burst")),
			IdleMs:         uint64(rapid.SampledFrom([]int{0, 2000}).Draw(g.t, "idle")),
			PresenceEvents: rapid.Bool().Draw(g.t, "events"),
		}
		return policies(g.version, p)
	default:
		return tick()
	}
}

// learn updates the lanes from the results, so that most edge batches continue their lane.
func (g *generator) learn(e *room.Effects) {
	for _, s := range e.EdgeBatches {
		l := g.lanes[s.Edge]
		switch {
		case s.Edge == 0:
		case s.Reset == protocol.OK:
			l.generation, l.next = s.Generation, s.First+uint64(len(s.Results))
		case s.Reset == protocol.LaneUnknown:
			l.generation, l.next = l.generation+1, 1
		}
	}
}

// observer checks the effects against the guarantees, without knowledge of the implementation.
type observer struct {
	heads     map[string]uint64    // by room@epoch
	live      map[string]string    // room → room@epoch
	keys      map[string]published // by room@epoch, user, key
	suspended map[uint64]map[string]bool
	log       map[string][]string // room@epoch → records in order
	wallMS    int64               // the entry's wall-clock time
	moderated
	pauses cooldownModel
}

type published struct {
	seq          uint64
	time, wallMS int64
	body         string
	masked       bool
}

func newObserver() *observer {
	return &observer{
		heads: map[string]uint64{}, live: map[string]string{}, keys: map[string]published{},
		suspended: map[uint64]map[string]bool{}, log: map[string][]string{}, moderated: newModerated(), pauses: cooldownModel{},
	}
}

func (o *observer) see(e *room.Effects, sent [][]sentCommand) error {
	appended := map[string]uint64{} // number of results for new messages
	o.pauses.expire(e.Time)
	for i, s := range e.EdgeBatches {
		if s.Reset != protocol.OK {
			if s.Results != nil {
				return fmt.Errorf("a reset batch has results")
			}
			continue
		}
		if len(s.Results) != max(len(sent[i]), len(s.Results)) || s.Edge != 0 && len(s.Results) != len(sent[i]) {
			return fmt.Errorf("%d results for %d commands", len(s.Results), len(sent[i]))
		}
		if s.First == 1 && s.Edge != 0 {
			o.suspended[s.Edge] = map[string]bool{}
		}
		for j, c := range sent[i] {
			for _, r := range c.releases {
				delete(o.suspended[s.Edge], r)
			}
			if c.patterns.GetVersion() > o.patterns.GetVersion() {
				o.patterns = c.patterns
			}
			if c.moderate != nil {
				if err := o.moderate(e, s.Edge != 0, c.moderate, s.Results[j], appended); err != nil {
					return err
				}
			}
			if c.publish {
				if err := o.publish(e, s.Edge, c, s.Results[j], appended); err != nil {
					return err
				}
			}
		}
	}
	seen := map[string]bool{}
	for _, b := range e.Blocks {
		at := fmt.Sprintf("%s@%d", b.Room, b.Epoch)
		if seen[b.Room] {
			return fmt.Errorf("two blocks of room %s", b.Room)
		}
		seen[b.Room] = true
		if b.First != o.heads[at]+1 {
			return fmt.Errorf("block of %s begins at %d, want %d after the head", at, b.First, o.heads[at])
		}
		if b.CRC != protocol.CRC(b.Records) {
			return fmt.Errorf("block of %s: wrong checksum", at)
		}
		next := b.First
		err := protocol.ForEachRecord(b.Records, func(seq uint64, timeMS int64, record []byte) bool {
			if seq != next || timeMS != o.wallMS {
				next = 0
				return false
			}
			_, message, _, _ := protocol.NextRecord(record)
			if mark, ok := protocol.RecordMarkOf(message); !ok || mark != o.marks[place{at, seq}] {
				next = 0
				return false
			}
			o.log[at] = append(o.log[at], string(record))
			next++
			return true
		})
		if err != nil || next != b.First+uint64(b.Count) || appended[at] != uint64(b.Count) {
			return fmt.Errorf("block of %s: %w, it ends at %d, and %d publishes were answered", at, err, next, appended[at])
		}
		o.heads[at] += uint64(b.Count)
		o.live[b.Room] = at
	}
	if len(seen) != len(appended) {
		return fmt.Errorf("there are blocks of %d rooms, but publishes to %d rooms were answered", len(seen), len(appended))
	}
	for _, g := range e.DroppedRooms {
		if seen[g.Room] {
			return fmt.Errorf("room %s was dropped in an entry that has a block for it", g.Room)
		}
		delete(o.live, g.Room)
	}
	return nil
}

func (o *observer) publish(e *room.Effects, edge uint64, c sentCommand, r *rpc.Result, appended map[string]uint64) error {
	at := fmt.Sprintf("%s@%d", c.room, r.Epoch)
	id := at + " " + c.user + " " + c.key
	before, known := o.keys[id]
	who, pause := rpc.UserInRoom(c.room, c.user), o.cooldownFor(c)
	wait := o.pauses.wait(who, pause, e.Time)
	known = known && e.Time <= before.time+protocol.KeyWindow.Milliseconds()
	code := protocol.Code(r.Code)
	switch {
	case o.level < 3 && (c.service || c.verdict == rpc.VerdictRefused):
		if code != protocol.BadCommand {
			return fmt.Errorf("%+v at level %d: %v", c, o.level, r)
		}
	case known && before.body == c.body:
		if code != protocol.OK || !r.Duplicate || r.Masked != before.masked || r.Seq != before.seq || r.TimeMs != before.wallMS {
			return fmt.Errorf("retry of %s: %v, want seq %d", id, r, before.seq)
		}
	case known:
		if code != protocol.KeyConflict || r.Seq != before.seq {
			return fmt.Errorf("other body under %s: %v, want key_conflict", id, r)
		}
	case c.verdict == rpc.VerdictRefused:
		if code != protocol.NotFound {
			return fmt.Errorf("look-up of %s, which was never published: %v", id, r)
		}
	case o.sanctioned(c.room, c.user, c.rank, e.Time) != protocol.OK:
		if code != o.sanctioned(c.room, c.user, c.rank, e.Time) || r.Seq != 0 || sanction.Refusal(r.Sanction) != code || r.Sanction.GetUser() != c.user {
			return fmt.Errorf("%s with rank %d: %v, but the sanctions are %v", id, c.rank, r, o.sanctions)
		}
	case o.suspended[edge][c.room] || o.suspended[edge][who]:
		if code != protocol.OutOfOrder {
			return fmt.Errorf("%s follows a publish that was refused: %v", id, r)
		}
	case wait > 0:
		if code != protocol.SlowMode || r.RetryAfterMs != uint64(wait) {
			return fmt.Errorf("%s comes %d ms too early: %v", id, wait, r)
		}
		o.suspended[edge][who] = true
	case code == protocol.OK:
		if r.Duplicate {
			return fmt.Errorf("%s was never published: %v", id, r)
		}
		o.pauses.begin(who, pause, e.Time)
		appended[at]++
		if want := o.heads[at] + appended[at]; r.Seq != want || r.TimeMs != o.wallMS {
			return fmt.Errorf("%s: %v, want seq %d", id, r, want)
		}
		o.keys[id] = published{r.Seq, e.Time, r.TimeMs, c.body, c.masked}
		if c.verdict == 3 {
			o.marks[place{at, r.Seq}] = protocol.RecordMark{Shadow: true}
		} else if o.level >= 2 && c.rank >= uint32(rpc.Rank_MODERATOR) {
			o.marks[place{at, r.Seq}] = protocol.RecordMark{Moderator: true}
		}
	case code.Temporary() && code != protocol.SlowMode && code != protocol.OutOfOrder:
		o.suspended[edge][c.room] = true
	default:
		return fmt.Errorf("%s: %v", id, r)
	}
	return nil
}

// compare reads the history of every room in both directions, in small pages, and compares it with the blocks.
func (o *observer) compare(r *replica) error {
	for _, info := range r.List("", 100, nil) {
		at := fmt.Sprintf("%s@%d", info.Room, info.Epoch)
		want := o.log[at]
		o.firsts[at] = info.First
		if info.Head != uint64(len(want)) {
			return fmt.Errorf("%s: head %d, want %d", at, info.Head, len(want))
		}
		kept := strings.Join(want[info.First-1:], "")
		if uint64(len(kept)) != info.Bytes {
			return fmt.Errorf("%s: %d bytes, but the info says %d", at, len(kept), info.Bytes)
		}
		if err := readAll(&r.store, info, o.left(at, info.First, want)); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	if err := o.pauses.compare(r); err != nil {
		return err
	}
	return o.compareModeration(r)
}

func readAll(r machine.Reader, info room.Info, want string) error {
	got := ""
	for from, more := uint64(0), true; more; {
		page, err := msglog.History(r, info.View, from, 2, 0, false)
		if err != nil {
			return err
		}
		if err := checkPage(page); err != nil {
			return err
		}
		got, from, more = got+string(page.Records), page.Start+uint64(page.Count), page.More
	}
	if got != want {
		return fmt.Errorf("history read forward differs")
	}
	got = ""
	for from, more := uint64(0), true; more; {
		page, err := msglog.History(r, info.View, from, 3, 60, true)
		if err != nil {
			return err
		}
		if err := checkPage(page); err != nil {
			return err
		}
		got, from, more = string(page.Records)+got, page.Start-1, page.More
	}
	if got != want {
		return fmt.Errorf("history read backward differs")
	}
	return nil
}

func checkPage(p msglog.Page) error {
	next := p.Start
	err := protocol.ForEachRecord(p.Records, func(seq uint64, _ int64, _ []byte) bool {
		if seq != next {
			return false
		}
		next++
		return true
	})
	if err != nil || next != p.Start+uint64(p.Count) || p.CRC != protocol.CRC(p.Records) {
		return fmt.Errorf("page at %d with %d records ends at %d: %w", p.Start, p.Count, next, err)
	}
	return nil
}
