package history_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/history"
)

// finds fails the test unless the checker reports exactly this promise as broken. An
// empty promise means that all must hold.
func finds(t *testing.T, events []history.Event, want history.Promise) {
	t.Helper()
	report := history.Check(events)
	if got := slices.Collect(maps.Keys(report.Counts)); want == "" && !report.OK() || want != "" && !slices.Equal(got, []history.Promise{want}) {
		t.Errorf("want %q, got %s", want, report)
	}
}

// visits reads events of the form "kind client [user] [count]", separated by commas.
func visits(script string) (events []history.Event) {
	for line := range strings.SplitSeq(script, ",") {
		words := strings.Fields(line)
		e := history.Event{Room: "lobby", Kind: history.Kind(words[0]), Client: words[1]}
		for _, word := range words[2:] {
			if n, err := strconv.ParseUint(word, 10, 64); err == nil {
				e.Count = n
			} else {
				e.User = word
			}
		}
		events = append(events, e)
	}
	return events
}

func TestMembership(t *testing.T) {
	const before = "enter a1 ann, enter a2 ann, enter b bob, exit b, " // ann has two sessions, and bob is gone
	for _, c := range []struct {
		name, script string
		want         history.Promise
	}{
		{"all agree", "joined hook ann, joined hook bob, left hook bob, settled hook, listed core ann 2, roster core 2, counted a1 2", ""},
		{"a user returns", "joined hook ann, left hook ann, joined hook ann, settled hook", ""},
		{"each list stands alone", "listed core ann 2, roster core 2, exit a1, exit a2, roster core 0", ""},
		{"a list has a ghost", "listed core ann 2, listed core bob 1, roster core 2", history.C3Ghost},
		{"left never comes", "joined hook ann, joined hook bob, settled hook", history.C3Ghost},
		{"a stranger joins", "joined hook eve", history.C3Ghost},
		{"one replica lacks a member", "listed c1 ann 2, roster c1 2, roster c2 2", history.C3Missing},
		{"joined never comes", "settled hook", history.C3Missing},
		{"left while a session remains", "joined hook ann, exit a1, left hook ann, settled hook", history.C3Missing},
		{"a list lacks a session", "listed core ann 1, roster core 2", history.C3Count},
		{"a list has a wrong total", "listed core ann 2, roster core 3", history.C3Count},
		{"a member has an old count", "counted a1 3", history.C3Count},
		{"joined twice", "joined hook ann, joined hook ann", history.C3Order},
		{"left twice", "joined hook bob, left hook bob, left hook bob", history.C3Order},
		{"left overtakes joined", "left hook bob, joined hook bob", history.C3Order},
		{"a loss explains what is missing", "joined hook bob, lost hook, settled hook", ""},
		{"a loss explains the order", "joined hook ann, lost hook, joined hook ann, left hook bob", ""},
		{"a loss explains nothing later", "lost hook, joined hook bob, settled hook", history.C3Ghost},
		{"a loss explains nothing for others", "lost other, settled hook", history.C3Missing},
	} {
		t.Run(c.name, func(t *testing.T) { finds(t, visits(before+c.script), c.want) })
	}
}
