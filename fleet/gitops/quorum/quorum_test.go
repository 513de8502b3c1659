package quorum

import (
	"fmt"
	"strings"
	"testing"
)

// state parses voters such as a1, of group a. A suffix means: - down, ? unknown, = not restarted.
func state(voters, shards string) (s State) {
	for word := range strings.FieldsSeq(voters) {
		health := map[string]Health{"": Up, "=": Up, "-": Down, "?": Unknown}[word[2:]]
		s.Voters = append(s.Voters, Voter{Name: word[:2], Group: word[:1], Health: health, Restarts: word[2:] != "="})
	}
	for i, shard := range strings.Fields(shards) {
		s.Shards = append(s.Shards, Shard{ID: uint32(i), Voters: strings.Split(shard, ",")})
	}
	return s
}

func TestCheck(t *testing.T) {
	const five = "a1,b1,b2,c1,c2"
	for name, c := range map[string]struct{ voters, shards, busy, want string }{
		"healthy":                  {"a1 b1 c1", "", "", ""},
		"another is down":          {"a1 b1 c1-", "", "", "c1 is down"},
		"another is unknown":       {"a1 b1 c1?", "a1,b1,c1", "", "c1 is not known"},
		"another is busy":          {"a1 b1 c1", "", "b", "b is being updated"},
		"itself busy":              {"a1 a2 a3", "", "a", ""},
		"itself down":              {"a1- b1- c1", "", "c", ""},
		"itself unknown":           {"a1? b1- c1", "", "", "b1 is down"},
		"a sibling is down":        {"a1- a2 a3", "", "", "a1 is down"},
		"only that one goes back":  {"a1= a2= a3-", "", "", ""},
		"two voters":               {"a1 b1-", "", "", ""},
		"a shard of two":           {"a1 b1- c1", "a1,b1", "", ""},
		"a shard of four":          {"a1 b1 b2 c1-", "a1,b1,b2,c1", "", "shard 0"},
		"five, one down":           {"a1 b1 b2 c1 c2-", five, "", ""},
		"five, shards unknown":     {"a1 b1 b2 c1 c2-", "", "", "c2 is down"},
		"five, one group busy":     {"a1 b1 b2 c1 c2", five, "b", ""},
		"five, down and busy":      {"a1 b1 b2 c1 c2-", five, "c", "c is being updated"},
		"a smaller shard":          {"a1 b1 b2 c1 c2-", five + " a1,b1,c2", "", "shard 1"},
		"a shard of other voters":  {"a1 b1 b2 c1 c2-", five + " b1,c1,c2", "", ""},
		"a voter that is unlisted": {"a1 b1", "a1,b1,x1", "", "x1 is not known"},
	} {
		err := state(c.voters, c.shards).Check("a", strings.Fields(c.busy)...)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v; want %q", name, err, c.want)
		}
	}
}

func TestInterrupts(t *testing.T) {
	for c, want := range map[[2]string]bool{{"a1"}: true, {"a1= b1"}: false, {"a1 b1 c1"}: false, {"a1 b1 c1", "a1,b1"}: true, {"a1 b1 c1", "b1"}: false} {
		if got := state(c[0], c[1]).Interrupts("a"); got != want {
			t.Errorf("%q: %t", c, got)
		}
	}
}
