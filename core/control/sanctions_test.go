package control_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func moderate(m *rpc.Moderate) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_Moderate{Moderate: m}}
}

// sanctions returns the sanctions of patterns as short texts.
func (r *replica) sanctions() (list []string) {
	for _, s := range r.State().GetSanctions().GetSanctions() {
		list = append(list, fmt.Sprintf("%s %s %s %d", s.User, s.Action, s.Rooms, s.UntilMs))
	}
	return list
}

func TestSanctionsOfPatterns(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster())
	r.must(t, 1000,
		moderate(&rpc.Moderate{Room: "live:*", Action: "ban", User: "eve", DurationMs: 5000, Reason: "spam"}),
		moderate(&rpc.Moderate{Room: "*", Action: "mute", User: "eve"}),
		moderate(&rpc.Moderate{Room: "live:*", Action: "mute", User: "bob"}),
		moderate(&rpc.Moderate{Room: "*", Action: "ban", User: "eve", DurationMs: 9000}),
	)
	want := []string{"bob mute live:* 0", "eve ban * 10000", "eve ban live:* 6000", "eve mute * 0"}
	if got := r.sanctions(); !slices.Equal(got, want) {
		t.Fatalf("got %q", got)
	}
	if r.Due() != 6000 {
		t.Errorf("due at %d", r.Due())
	}
	before := r.State()
	r.must(t, 5999, tick())
	if !slices.Equal(r.sanctions(), want) {
		t.Errorf("a sanction ended early: %q", r.sanctions())
	}
	if err := r.Load(&r.store); err != nil || !slices.Equal(r.sanctions(), want) || r.Due() != 6000 {
		t.Fatalf("loaded: %v, %q, due %d", err, r.sanctions(), r.Due())
	}
	if e := r.must(t, 6000, tick()); !e.Changed || !slices.Equal(r.sanctions(), []string{want[0], want[1], want[3]}) {
		t.Errorf("after its end: %v, %q", e.Changed, r.sanctions())
	}
	if len(before.Sanctions.Sanctions) != 4 || r.State().Sanctions.Version <= before.Sanctions.Version {
		t.Error("the state that readers have was changed, or the version did not rise")
	}
	r.must(t, 6000, moderate(&rpc.Moderate{Room: "*", Action: "unmute", User: "eve"}))
	if got := r.sanctions(); !slices.Equal(got, want[:2]) {
		t.Errorf("after unmute: %q", got)
	}
	audit := r.Audit(0, 0)
	if a := audit[len(audit)-1]; a.Actor != "ann" || a.Action != "unmute" || a.Detail != "rooms *, user eve" {
		t.Errorf("the audit log has %v", a)
	}
}

func TestSanctionsOfPatternsAreRefused(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster())
	for says, m := range map[string]*rpc.Moderate{
		"is no pattern of rooms":        {Room: "lobby", Action: "ban", User: "eve"},
		"name one room":                 {Room: "live:*", Action: "slow"},
		"cannot be combined with purge": {Room: "live:*", Action: "ban", User: "eve", Purge: true},
		"a user id":                     {Room: "live:*", Action: "ban"},
		"at most":                       {Room: strings.Repeat("a", rpc.MaxPattern) + "*", Action: "ban", User: "eve"},
		"has no ban for live:*":         {Room: "live:*", Action: "unban", User: "eve"},
	} {
		if e := r.must(t, 1000, moderate(m)); e.Changed || !strings.Contains(e.Results[0].Message, says) {
			t.Errorf("%v was answered %v, want %q", m, e.Results, says)
		}
	}
	for i := range rpc.MaxPatternSanctions {
		if e := r.must(t, 1000, moderate(&rpc.Moderate{Room: "*", Action: "ban", User: fmt.Sprint("u", i)})); codes(e) != "ok" {
			t.Fatalf("sanction %d: %v", i, e.Results)
		}
	}
	if e := r.must(t, 1000, moderate(&rpc.Moderate{Room: "*", Action: "ban", User: "eve"})); !strings.Contains(e.Results[0].Message, "which is the limit") {
		t.Errorf("one too many: %v", e.Results)
	}
	if e := r.must(t, 1000, moderate(&rpc.Moderate{Room: "*", Action: "ban", User: "u7", Reason: "again"})); codes(e) != "ok" {
		t.Errorf("an existing one can be changed: %v", e.Results)
	}
	if size := proto.Size(r.State().Sanctions); size > 1<<20 {
		t.Errorf("%d bytes", size)
	}
}

func TestBackEndsRankBelowOperatorsInPatterns(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))
	byShop := func(action, user string) *rpc.ControlCommand {
		return moderate(&rpc.Moderate{Room: "shop:*", Action: action, User: user, Actor: "shop", Rank: uint32(rpc.Rank_BACK_END)})
	}
	for i := range rpc.MaxPatternSanctions {
		r.must(t, 1000, byShop("ban", fmt.Sprint("u", i)))
	}
	byStaff := moderate(&rpc.Moderate{Room: "shop:*", Action: "ban", User: "eve"})
	e := r.must(t, 1000, byShop("ban", "eve"), byStaff, byShop("unban", "eve"), byShop("ban", "eve"), byShop("unban", "u1"))
	if got, want := codes(e), "sanctions_full ok forbidden forbidden ok"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func banByShop(action, user string, durationMS uint64) *rpc.ControlCommand {
	return moderate(&rpc.Moderate{Room: "*", Action: action, User: user, DurationMs: durationMS, Actor: "shop", Rank: uint32(rpc.Rank_BACK_END)})
}

// fill gives count bans to new users.
func (r *replica) fill(t *testing.T, prefix string, count int, durationMS uint64) {
	t.Helper()
	var bans []*rpc.ControlCommand
	for i := range count {
		bans = append(bans, banByShop("ban", fmt.Sprint(prefix, i), durationMS))
	}
	if got := strings.Count(codes(r.must(t, 1000, bans...)), "ok"); got != count {
		t.Fatalf("%d of %d bans were given", got, count)
	}
}

func TestShortBansHaveAReserve(t *testing.T) {
	const hour = 3_600_000
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.LevelBanReserve-1))
	r.fill(t, "bot", rpc.MaxPatternSanctions, 0)
	if got := codes(r.must(t, 1000, banByShop("ban", "eve", hour))); got != "overloaded" {
		t.Fatalf("below the level: got %s, want overloaded", got)
	}

	r.must(t, 1000, raiseLevel(rpc.LevelBanReserve))
	e := r.must(t, 1000,
		banByShop("ban", "eve", 25*hour), banByShop("mute", "eve", hour), banByShop("ban", "eve", hour),
		banByShop("ban", "eve", 0), // a ban in the reserve cannot become permanent
		banByShop("ban", "bot1", 0))
	if got, want := codes(e), "sanctions_full sanctions_full ok sanctions_full ok"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	r.fill(t, "deleted", rpc.ShortBanReserve-1, 24*hour)
	e = r.must(t, 2000, banByShop("ban", "ann", hour))
	if got, wait := codes(e), e.Results[0].RetryAfterMs; got != "overloaded" || wait != hour-1000 {
		t.Errorf("with a full reserve: got %s and a wait of %d ms, want overloaded until the first ban ends", got, wait)
	}
	if got := codes(r.must(t, 1000+hour, banByShop("ban", "ann", hour))); got != "ok" {
		t.Errorf("after that wait: got %s, want ok", got)
	}
}

func TestShortBansLeaveSpaceForLongOnes(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))
	r.fill(t, "deleted", rpc.ShortBanReserve, 60_000)
	r.fill(t, "bot", rpc.MaxPatternSanctions, 0)
}

// The shards get the whole list in one batch of at most 1 MiB, so each of the two ranks may take half of that.
func TestReserveKeepsTheListSmallEnoughForShards(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))

	var bans []*rpc.ControlCommand
	for i := range rpc.MaxPatternSanctions + rpc.ShortBanReserve {
		bans = append(bans, moderate(&rpc.Moderate{Room: "*", Action: "ban", User: fmt.Sprintf("%0100d", i), DurationMs: 60_000, Reason: strings.Repeat("x", 256)}))
	}
	r.must(t, 1000, bans...)

	if size := proto.Size(r.State().Sanctions); size >= 512<<10 {
		t.Errorf("the list has %d bytes, want less than 512 KiB", size)
	}
}

func TestBanOfPatternKeepsALongerOne(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(4))
	r.must(t, 1000, moderate(&rpc.Moderate{Room: "*", Action: "ban", User: "eve", Reason: "fraud"}), banByShop("ban", "bob", 5000))
	if got := codes(r.must(t, 1000, banByShop("ban_at_least", "bob", 1000))); got != "unsupported" {
		t.Fatalf("below the level: got %s, want unsupported", got)
	}

	r.must(t, 1000, raiseLevel(5))
	e := r.must(t, 1000, banByShop("ban_at_least", "eve", 1000), banByShop("ban_at_least", "bob", 1000), banByShop("ban_at_least", "bob", 9000))

	var kept []bool
	for _, res := range e.Results {
		kept = append(kept, res.Kept != nil)
	}
	if want := []bool{true, true, false}; !slices.Equal(kept, want) {
		t.Errorf("kept: got %v, want %v", kept, want)
	}
	if got, want := r.sanctions(), []string{"bob ban * 10000", "eve ban * 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestKeptBanOfPatternGetsTheHigherRank(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))
	byStaff := moderate(&rpc.Moderate{Room: "*", Action: "ban_at_least", User: "eve", DurationMs: 1000})
	r.must(t, 1000, banByShop("ban", "eve", 9000))

	e := r.must(t, 2000, byStaff, banByShop("unban", "eve", 0))

	if got, want := codes(e), "ok forbidden"; got != want || e.Results[0].Kept == nil {
		t.Errorf("got %v, want %s and the kept ban", e.Results, want)
	}
	if got, want := r.sanctions(), []string{"eve ban * 10000"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSanctionsOfBothRanksFitIntoOneBatch(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))

	var bans []*rpc.ControlCommand
	for _, rank := range []rpc.Rank{rpc.Rank_BACK_END, rpc.Rank_OPERATOR} {
		for i := range rpc.MaxPatternSanctions {
			bans = append(bans, moderate(&rpc.Moderate{
				Room: strings.Repeat("r", 120) + "*", Action: "ban", User: fmt.Sprintf("%d-%0120d", rank, i), Rank: uint32(rank),
				Actor: strings.Repeat("a", 128), Reason: strings.Repeat("x", 256),
			}))
		}
	}
	e := r.must(t, 1000, bans...)

	if size := proto.Size(r.State().Sanctions); size >= 1<<20 {
		t.Errorf("the list has %d bytes, want less than 1 MiB", size)
	}
	if got := codes(e); !strings.HasSuffix(got, "sanctions_full") {
		t.Errorf("the last ban got %v, want sanctions_full", e.Results[len(bans)-1])
	}
}
