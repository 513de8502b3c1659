package released

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestLostLinesAreSeen(t *testing.T) {
	for _, c := range []struct {
		name                         string
		promised, present, corrected []string
		want                         string // part of the problem; empty: there is none
	}{
		{"an addition", []string{"LOCK"}, []string{"CLOCK", "LOCK"}, nil, ""},
		{"a name that is gone", []string{"LOCK", "NODE"}, []string{"LOCK"}, nil, "no longer true:\n\tNODE\n"},
		{"a correction", []string{"NODE"}, nil, []string{"# why", "disk | NODE"}, ""},
		{"a correction of another list", []string{"NODE"}, nil, []string{"go | NODE"}, "no longer true"},
		{"a correction of a true line", []string{"NODE"}, []string{"NODE"}, []string{"disk | NODE"}, "corrects nothing"},
		{"a correction of no line", nil, nil, []string{"disk | NODE"}, "corrects nothing"},
	} {
		got := strings.Join(compare("disk", c.promised, c.present, c.corrected), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMembersOfATitleMustBeInOnePlace(t *testing.T) {
	promised := []string{"room: head", "room: name"}
	for _, c := range []struct {
		name   string
		places [][]string
		want   []string
	}{
		{"a new member", [][]string{{"head"}, {"head", "name", "size"}}, []string{"room: head", "room: name", "room: size"}},
		{"the smaller of two", [][]string{{"head", "name", "size"}, {"head", "name"}}, promised},
		{"members in two places", [][]string{{"name"}, {"head", "id"}}, []string{"room: name"}},
		{"no member anywhere", [][]string{{"id"}}, nil},
	} {
		if got := bestFit(promised, func([]string) [][]string { return c.places }); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestImportsOfPagesAreFound(t *testing.T) {
	got := imported(map[string]string{
		"README.md":                      "The Go SDK is `a/sdk`. The model is in `a/model`.\n\n    go install " + module + "/a/tool@latest",
		"docs/guide.md":                  "import \"" + module + "/a/quoted\"\n\ngo get " + module + "/a/fetched\n\nImport\n`a/short` in Go.",
		"docs/internals/architecture.md": "Go code may import `a/own`.",
	})
	if want := []string{"a/fetched", "a/quoted", "a/sdk", "a/short"}; !slices.Equal(slices.Sorted(maps.Keys(got)), want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
