package election

import (
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

func TestCompare(t *testing.T) {
	type links = map[string]Link
	type writes = map[string]time.Duration
	lossy := Link{Late: 0.4, RoundTrip: 350 * ms}
	far := Link{RoundTrip: 700 * ms}

	for _, tc := range []struct {
		name   string
		voters string
		links  links // the others take 80 ms
		writes writes
		faster string // than a
	}{
		{name: "healthy", voters: "abc"},
		{name: "far", voters: "abc", links: links{"ab": far, "ac": far}},
		{name: "lossy", voters: "abc", links: links{"ab": lossy, "ac": lossy}, faster: "bc"},
		{name: "one lossy link", voters: "abc", links: links{"ab": lossy, "ac": far}},
		{name: "all lossy", voters: "abc", links: links{"ab": lossy, "ac": lossy, "bc": {Late: 0.15, RoundTrip: 200 * ms}}},
		{name: "lossy, but still the fastest", voters: "abc", links: links{"ab": lossy, "ac": lossy, "bc": far}},
		{name: "lossy, but the others need a slow disk", voters: "abc", links: links{"ab": lossy, "ac": lossy}, writes: writes{"c": 400 * ms}},
		{name: "slow disk", voters: "abc", writes: writes{"a": 300 * ms}, faster: "bc"},
		{name: "far, with a modest disk", voters: "abc", links: links{"ab": far, "ac": far}, writes: writes{"a": 30 * ms}},
		{name: "two slow disks", voters: "abc", writes: writes{"a": 500 * ms, "b": 200 * ms}},
		{name: "not known as a voter yet", voters: "b"},
		{name: "no members are known"},
		{name: "one voter", voters: "a"},
		{name: "two voters", voters: "ab", writes: writes{"a": 300 * ms}},
		{name: "two slow disks of five", voters: "abcde", writes: writes{"a": 300 * ms, "b": 300 * ms}, faster: "cde"},
		{name: "two good links of four", voters: "abcde", links: links{"ab": lossy, "ac": lossy}},
	} {
		voters := strings.Split(tc.voters, "")
		m := measurements{reports: map[string]Report{}, margin: minMargin}
		for _, id := range voters {
			m.reports[id] = Report{Write: tc.writes[id], LastWrite: tc.writes[id], Links: links{}}
			for _, peer := range without(voters, id) {
				link, ok := tc.links[min(id, peer)+max(id, peer)]
				if !ok {
					link.RoundTrip = 80 * ms
				}
				m.reports[id].Links[peer] = link
			}
		}

		faster, _ := m.compare("a", voters)

		if got := strings.Join(faster, ""); got != tc.faster {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.faster)
		}
	}
}
