package election

import (
	"strings"
	"testing"
	"time"
)

const lastIndex = 100

var now = time.Unix(1000, 0)

// group returns the view of member a. Its input lists healthy voters and their deviations: "a b:unfit c:learner:down".
func group(members string) Group {
	g := Group{Self: "a"}
	for text := range strings.FieldsSeq(members) {
		words := strings.Split(text, ":")
		m := Member{ID: words[0], Address: words[0] + ":7000", Voter: true, Connected: true, Match: lastIndex, Confirmed: now}
		for _, deviation := range words[1:] {
			switch deviation {
			case "learner":
				m.Voter = false
			case "unfit":
				m.Unfit = true
			case "slow":
				m.Standing = Slow
			case "behind":
				m.Match--
			case "down":
				m.Connected = false
				m.Unreachable = true
			case "stale":
				m.Confirmed = now.Add(-time.Second)
			case "unheard":
				m.Confirmed = time.Time{}
			default:
				panic("unknown deviation " + deviation)
			}
		}
		g.Members = append(g.Members, m)
	}
	return g
}

// ascending ranks the members in order, from the lowest priority to the highest. All others are below them.
func ascending(order string) Priority {
	return func(id string) int { return strings.Index(order, id) }
}

func TestMayElect(t *testing.T) {
	type ends = map[string]LogEnd
	candidate := LogEnd{Term: 5, Index: 100}

	for _, tc := range []struct {
		name    string
		members string
		heard   ends
		want    bool
	}{
		{"equal logs", "a b c", ends{"b": candidate, "c": candidate}, true},
		{"a voter has fewer entries", "a b c", ends{"b": candidate, "c": {5, 99}}, true},
		{"a voter has more entries", "a b c", ends{"b": candidate, "c": {5, 101}}, false},
		{"a shorter log has a newer term", "a b c", ends{"b": candidate, "c": {6, 50}}, false},
		{"a longer log has an older term", "a b c", ends{"b": candidate, "c": {4, 200}}, true},
		{"a voter was not heard", "a b c", ends{"b": candidate}, false},
		{"a quorum is not enough", "a b c d e", ends{"b": candidate, "c": candidate, "d": candidate}, false},
		{"a learner was not heard", "a b c:learner", ends{"b": candidate}, true},
		{"a former member has more entries", "a b", ends{"b": candidate, "c": {5, 101}}, true},
		{"the only voter", "a", nil, true},
		{"no members are known", "", ends{"b": candidate}, false},
	} {
		if got := group(tc.members).MayElect(candidate, tc.heard); got != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, got, tc.want)
		}
	}
}

func TestConfirmedSince(t *testing.T) {
	for members, want := range map[string]bool{
		"a:unheard":                   true,
		"a:unheard b c:stale":         true,
		"a b:stale c:unheard":         false,
		"a b c:stale d:stale":         false,
		"a b:stale c:stale d:learner": false,
		"a b:learner:stale":           true,
		"a:learner b c:stale":         false,
		"":                            false,
	} {
		if got := group(members).ConfirmedSince(now); got != want {
			t.Errorf("%q: got %t, want %t", members, got, want)
		}
	}
}

func TestDispensable(t *testing.T) {
	for _, tc := range []struct{ members, candidates, want string }{
		{"a b c", "b c", "b"},
		{"a b c d:stale", "b c d", "d"},
		{"a b:unheard c:unheard d:unheard", "b c d", ""}, // a new leader
		{"a b:unheard c d:unheard", "b c d", "b"},
		{"a b c:unheard", "b c", "c"},
		{"a b c:stale", "b", ""}, // a and c would remain
		{"a b:stale", "b", "b"},
		{"a b c:learner:stale", "c", "c"},
	} {
		got, found := group(tc.members).Dispensable(strings.Fields(tc.candidates), now)
		if got != tc.want || found != (tc.want != "") {
			t.Errorf("%q of %q: got %q, %t, want %q", tc.candidates, tc.members, got, found, tc.want)
		}
	}
}

func TestQuorumWithoutSelf(t *testing.T) {
	for members, want := range map[string]bool{
		"a":                    false,
		"a b":                  false,
		"a b c":                true,
		"a b c:down":           false,
		"a b c:down d:learner": false,
		"a b c d e:down":       true,
	} {
		if got := group(members).QuorumWithoutSelf(); got != want {
			t.Errorf("%q: got %t, want %t", members, got, want)
		}
	}
}

func TestCaughtUp(t *testing.T) {
	for member, want := range map[string]bool{"b": true, "b:behind": false, "b:stale": false} {
		if got := group(member).Members[0].CaughtUp(lastIndex, now.Add(-time.Millisecond)); got != want {
			t.Errorf("%q: got %t, want %t", member, got, want)
		}
	}
}

func TestUnfit(t *testing.T) {
	for health, want := range map[Health]bool{
		{}:                   false,
		{WriteHangs: true}:   true,
		{NearlyFull: true}:   true,
		{Differs: true}:      true,
		{Misaddressed: true}: true,
		{Abstains: true}:     true,
	} {
		if got := health.Unfit(); got != want {
			t.Errorf("%+v: got %t, want %t", health, got, want)
		}
	}
}

func TestStepDown(t *testing.T) {
	for _, tc := range []struct {
		members string
		health  Health
		want    StepDown
	}{
		{"a b c", Health{}, Stay},
		{"a b c", Health{WriteHangs: true}, ForceElection},
		{"a b c", Health{WriteHangs: true, Differs: true}, ForceElection},
		{"a b c", Health{Differs: true}, Transfer},
		{"a b c", Health{Misaddressed: true}, Transfer},
		{"a b:unfit c", Health{NearlyFull: true}, Transfer},
		{"a b:unfit c:down d:learner e:unheard", Health{NearlyFull: true}, Stay},
	} {
		if got := group(tc.members).StepDown(tc.health); got != tc.want {
			t.Errorf("%q, %+v: got %d, want %d", tc.members, tc.health, got, tc.want)
		}
	}
}

func TestMisaddressed(t *testing.T) {
	for _, tc := range []struct {
		members    string
		advertised string
		want       bool
	}{
		{"a b", "a:7000", false},
		{"a b", "a:7001", true},
		{"a", "a:7001", false},
		{"b c", "a:7001", false},
	} {
		if got := group(tc.members).Misaddressed(tc.advertised); got != tc.want {
			t.Errorf("%q, advertising %s: got %t, want %t", tc.members, tc.advertised, got, tc.want)
		}
	}
}

func TestFasterVoter(t *testing.T) {
	for _, tc := range []struct {
		members    string
		priorities string
		writeHangs bool
		want       string
	}{
		{members: "a b c", want: "b"},
		{members: "a b c", priorities: "bca", want: "c"},
		{members: "a b c d e:behind", priorities: "de", want: "d"},
		{members: "a b c:behind"},
		{members: "a b c:unfit"},
		{members: "a b c:down"},
		{members: "a b c:learner"},
		{members: "a b:down c", writeHangs: true, want: "c"},
		{members: "a b:behind c:unfit", writeHangs: true},
		{members: "a b c:learner", writeHangs: true},
	} {
		got, found := group(tc.members).FasterVoter(lastIndex, tc.writeHangs, ascending(tc.priorities))
		if got.ID != tc.want || found != (tc.want != "") {
			t.Errorf("%+v: got %q, %t", tc, got.ID, found)
		}
	}
}

func TestSuccessors(t *testing.T) {
	for members, want := range map[string]string{
		"a b c d":                    "dcb",
		"a b:down c:unfit d:learner": "",
		"a e":                        "",
		"":                           "",
	} {
		var got string
		for _, m := range group(members).Successors(ascending("eabcd")) {
			got += m.ID
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", members, got, want)
		}
	}
}

func TestSuccessorsWithEqualPriorities(t *testing.T) {
	g := group("a b c")
	if got := g.Successors(ascending("")); len(got) != 0 {
		t.Errorf("a leader among equals has the successors %v, want none", got)
	}

	priorities := map[string]int{"b": 1, "c": 1}
	for shard, want := range map[uint32]string{1: "b", 2: "c"} {
		g.Shard = shard
		if got := g.Successors(func(id string) int { return priorities[id] })[0].ID; got != want {
			t.Errorf("shard %d prefers %s, want %s", shard, got, want)
		}
	}
}

func TestTarget(t *testing.T) {
	for _, tc := range []struct {
		members    string
		id         string
		nearlyFull bool
		exists     bool
		accepted   string
	}{
		{members: "a b c d:learner", exists: true, accepted: "bc"},
		{members: "a b c", id: "c", exists: true, accepted: "c"},
		{members: "a b:slow c", exists: true, accepted: "c"},
		{members: "a b:slow c", id: "b", exists: true, accepted: "b"},
		{members: "a b:slow c:unfit", exists: true, accepted: "b"},
		{members: "a b c", id: "a"},
		{members: "a b c", id: "x"},
		{members: "a b c:learner", id: "c"},
		{members: "a b:unfit c:unfit", exists: true},
		{members: "a b:unfit c", nearlyFull: true, exists: true, accepted: "c"},
		{members: "a b:unfit c:unfit", nearlyFull: true, exists: true, accepted: "bc"},
	} {
		g := group(tc.members)
		target, exists := g.Target(tc.id, tc.nearlyFull)
		if exists != tc.exists {
			t.Errorf("%+v: got exists = %t", tc, exists)
		}

		var accepted string
		for _, m := range g.Members {
			if target.Accepts(m) {
				accepted += m.ID
			}
		}
		if accepted != tc.accepted {
			t.Errorf("%+v: it accepts %q", tc, accepted)
		}
	}
}
