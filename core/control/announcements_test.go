package control_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func announce(name, definition string, keepMS uint64) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "site", Op: &rpc.ControlCommand_Announce{Announce: &rpc.Announce{Name: name, Definition: definition, KeepMs: keepMS}}}
}

func removeAnnouncement(name string) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "site", Op: &rpc.ControlCommand_RemoveAnnouncement{RemoveAnnouncement: &rpc.RemoveAnnouncement{Name: name}}}
}

func (r *replica) announced() (all string) {
	for _, a := range r.Announcements() {
		all += a.Name + "=" + a.Definition + " "
	}
	return strings.TrimSpace(all)
}

func TestAnnouncedEventsAreKeptUntilTheyAreOver(t *testing.T) {
	r := level2(t)
	if got := codes(r.must(t, 1000, announce("a", "1", 0), removeAnnouncement("a"))); got != "forbidden forbidden" {
		t.Errorf("at level 2: %s", got)
	}
	r.must(t, 1000, putNode(levelNode("n1", 3, nil)), raiseLevel(3))
	records := len(r.Audit(0, 0))
	got := codes(r.must(t, 2000, announce("b", "1", 100), announce("b", "2", 5000), announce("b", "2", 5000), announce("a", "3", 0),
		announce("c", "4", 0), removeAnnouncement("c"), removeAnnouncement("c"), announce("", "5", 0), announce("d", strings.Repeat("x", 2000), 0)))
	if got != "ok ok ok ok ok ok not_found bad_argument too_large" || len(r.Audit(0, 0)) != records+5 {
		t.Errorf("%s, with the records %v", got, r.Audit(uint64(records), 0))
	}
	r.must(t, 7000, tick())
	r.reload(t)
	if r.announced() != "a=3 b=2" || r.Due() != 7001 {
		t.Errorf("loaded %q, due at %d", r.announced(), r.Due())
	}
	r.must(t, 7001, tick())
	r.reload(t)
	if r.announced() != "a=3" || r.Due() != 0 {
		t.Errorf("after the end: %q, due at %d", r.announced(), r.Due())
	}

	var many []*rpc.ControlCommand
	for i := range control.MaxAnnouncements - 1 {
		many = append(many, announce(fmt.Sprint(i), "6", 0))
	}
	r.must(t, 8000, many...)
	if got := codes(r.must(t, 8000, announce("more", "7", 0), announce("a", "7", 0))); got != "forbidden ok" {
		t.Errorf("at the limit: %s", got)
	}
}
