package room_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// warden is a core node that records moderation. Shards 1 and 2 have rooms.
type warden struct {
	rpc.UnimplementedOperatorServer
	requests []*rpc.Moderate
	erased   []*rpc.EraseUserRequest
	refuse   protocol.Code
	records  map[uint32][]*rpc.AuditRecord
	pages    int
}

func (w *warden) ModerateRoom(_ context.Context, m *rpc.Moderate) (*rpc.ModerateResponse, error) {
	w.requests = append(w.requests, m)
	if w.refuse != protocol.OK {
		return &rpc.ModerateResponse{Result: &rpc.Result{Code: uint32(w.refuse)}, Message: "history contains no message 9"}, nil
	}
	return &rpc.ModerateResponse{Result: &rpc.Result{Seq: 77, TimeMs: noon.UnixMilli()}}, nil
}

func (w *warden) RoomModeration(_ context.Context, r *rpc.HeadRequest) (*rpc.Moderation, error) {
	if r.GetRoom() == "*" {
		return &rpc.Moderation{Sanctions: []*rpc.Sanction{{User: "eve", Action: "mute", Rank: 3, Rooms: "live:*"}}}, nil
	}
	if r.GetRoom() != "lobby" {
		return &rpc.Moderation{}, nil
	}
	return &rpc.Moderation{SlowModeMs: 5000, Sanctions: []*rpc.Sanction{
		{User: "ann", Action: "mute", Rank: 1, Actor: "mia", Reason: "spam\x1b[2J", UntilMs: noon.UnixMilli()},
		{User: "eve", Action: "ban", Rank: 3, Actor: "spiffe://barrage/test/operator/op"},
	}}, nil
}

func (w *warden) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{State: &rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1, 2}}}}}, nil
}

func (w *warden) Audit(_ context.Context, r *rpc.AuditRequest) (*rpc.AuditResponse, error) {
	w.pages++
	page := &rpc.AuditResponse{}
	for _, record := range w.records[r.GetShard()] {
		if record.GetIndex() > r.GetAfter() && len(page.GetRecords()) < int(r.GetLimit()) {
			page.Records = append(page.Records, record)
		}
	}
	return page, nil
}

func TestModeratingAsOperator(t *testing.T) {
	for _, c := range []struct {
		args     []string
		want     *rpc.Moderate
		wantText string
	}{
		{[]string{"mute", "lobby", "ann", "--for", "10m", "--reason", "spam"}, &rpc.Moderate{Action: "mute", User: "ann", DurationMs: 600_000, Reason: "spam"}, "ann can no longer publish in lobby until " + human.Time(noon.Add(10*time.Minute)) + "\n"},
		{[]string{"mute", "lobby", "ann"}, &rpc.Moderate{Action: "mute", User: "ann"}, "ann can no longer publish in lobby\n"},
		{[]string{"unmute", "lobby", "ann"}, &rpc.Moderate{Action: "unmute", User: "ann"}, "ann is not muted in lobby\n"},
		{[]string{"ban", "lobby", "auth0|eve", "--reason", "enough"}, &rpc.Moderate{Action: "ban", User: "auth0|eve", Reason: "enough"}, "auth0|eve is banned in lobby\n"},
		{[]string{"unban", "lobby", "eve"}, &rpc.Moderate{Action: "unban", User: "eve"}, "eve is not banned in lobby\n"},
		{[]string{"retract", "lobby", "42", "--reason", "off topic"}, &rpc.Moderate{Action: "retract", Seq: 42, Reason: "off topic"}, "message 42 of lobby was retracted by message 77\n"},
		{[]string{"purge", "lobby", "eve", "--reason", "spam"}, &rpc.Moderate{Action: "purge", User: "eve", Reason: "spam"}, "everything that eve wrote in lobby was retracted by message 77\n"},
		{[]string{"ban", "lobby", "eve", "--purge"}, &rpc.Moderate{Action: "ban", User: "eve", Purge: true}, "eve is banned in lobby\neverything that eve wrote in lobby was retracted by message 77\n"},
		{[]string{"mute", "lobby", "eve", "--purge"}, &rpc.Moderate{Action: "mute", User: "eve", Purge: true}, "eve can no longer publish in lobby\neverything that eve wrote in lobby was retracted by message 77\n"},
		{[]string{"clear", "lobby", "--reason", "raid"}, &rpc.Moderate{Action: "clear", Reason: "raid"}, "the chat of lobby is empty for its viewers; barrage room history still has its messages\n"},
		{[]string{"retract", "lobby", "42", "--epoch", "2s"}, &rpc.Moderate{Action: "retract", Seq: 42, Epoch: 100}, "message 42 of lobby was retracted by message 77\n"},
		{[]string{"slow", "lobby", "5s"}, &rpc.Moderate{Action: "slow", DurationMs: 5000}, "lobby now has a slow mode of 5s\n"},
		{[]string{"slow", "lobby", "off"}, &rpc.Moderate{Action: "slow"}, "lobby now has the slow mode of its policy\n"},
	} {
		w := &warden{}
		out, err := run(t, operatortest.Serve(t, w), c.args...)
		if err != nil {
			t.Errorf("%q: %v", c.args, err)
			continue
		}
		c.want.Room = "lobby"
		if out != c.wantText || len(w.requests) != 1 || !proto.Equal(w.requests[0], c.want) {
			t.Errorf("%q says %q and asks for %v", c.args, out, w.requests)
		}
		out, err = run(t, operatortest.Serve(t, w), append(c.args, "-o", "json")...)
		var done struct{ Room, Action, User string }
		if err != nil || json.Unmarshal([]byte(out), &done) != nil || done.Room != "lobby" || done.Action != c.want.GetAction() || done.User != c.want.GetUser() {
			t.Errorf("%q as JSON: %v: %s", c.args, err, out)
		}
	}
}

func TestLiftingWhatDoesNotExistWarns(t *testing.T) {
	for line, warns := range map[string]bool{"unban lobby eve": false, "unmute lobby ann": false, "unban lobby ann": true, "unmute lobby an": true, "unban hall eve": true} {
		w := &warden{}
		var out, diagnostics bytes.Buffer
		err := room.Command().Run(t.Context(), append(strings.Fields(line), operatortest.Serve(t, w)...), &out, &diagnostics)
		if err != nil || len(w.requests) != 1 || strings.Contains(diagnostics.String(), "found no") != warns {
			t.Errorf("%s: %v, %d requests: %s", line, err, len(w.requests), &diagnostics)
		}
	}
}

func TestReleasedFlagsThatDoNotApplyWarn(t *testing.T) {
	flags := operatortest.Serve(t, &warden{})
	for _, args := range [][]string{{"slow", "lobby", "5s", "--for", "10m"}, {"unban", "lobby", "eve", "--reason", ""}, {"mute", "lobby", "ann", "-n", "3"}} {
		var out, diagnostics bytes.Buffer
		err := room.Command().Run(t.Context(), append(args, flags...), &out, &diagnostics)
		if err != nil || !strings.Contains(diagnostics.String(), args[3]+" has no effect") {
			t.Errorf("%q: %v: %s", args, err, &diagnostics)
		}
	}
}

func TestMuteThatPurgesRefusesNarrowingFlags(t *testing.T) {
	flags := operatortest.Serve(t, &warden{})
	args := append([]string{"mute", "lobby", "ann", "--purge", "--from", "3"}, flags...)

	var out bytes.Buffer
	err := room.Command().Run(t.Context(), args, &out, &out)
	if err == nil || !strings.Contains(err.Error(), "--from cannot be used") {
		t.Errorf("got %v, want --from to be refused", err)
	}
}

func TestUserIDMayLookLikeFlag(t *testing.T) {
	w := &warden{}
	flags := operatortest.Serve(t, w)
	var out, diagnostics bytes.Buffer
	if err := room.Command().Run(t.Context(), slices.Concat([]string{"ban"}, flags, []string{"lobby", "--", "-x9"}), &out, &diagnostics); err != nil || out.String() != "-x9 is banned in lobby\n" {
		t.Errorf("%v: %s", err, out.String())
	}
	if _, err := run(t, flags, "ban", "lobby", "-x9"); err == nil || !strings.Contains(err.Error(), "write -- before it") {
		t.Errorf("the remedy is not named: %v", err)
	}
}

func TestSanctionsForAPatternOfRooms(t *testing.T) {
	w := &warden{}
	flags := operatortest.Serve(t, w)
	out, err := run(t, flags, "ban", "live:*", "eve")
	if err != nil || out != "eve is banned in live:*\n" || w.requests[0].GetRoom() != "live:*" {
		t.Errorf("%v: %s", err, out)
	}
	if out, err = run(t, flags, "sanctions", "*"); err != nil || !strings.Contains(out, "mute in live:*") {
		t.Errorf("%v: %s", err, out)
	}
}

func (w *warden) EraseUser(_ context.Context, r *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	w.erased = append(w.erased, r)
	switch {
	case r.GetUser() == "ill":
		return &rpc.EraseUserResponse{Code: uint32(protocol.Corrupt), Message: "room b: ask another node", Rooms: []string{"a"}}, nil
	case r.GetCursor() == "":
		return &rpc.EraseUserResponse{Rooms: []string{"a"}, Searched: 500, Cursor: "k"}, nil
	}
	return &rpc.EraseUserResponse{Rooms: []string{"z"}, Searched: 7}, nil
}

func TestErasingAUser(t *testing.T) {
	w := &warden{}
	flags := operatortest.Serve(t, w)
	out, err := run(t, flags, "erase", "eve", "live:*", "--reason", "on request")
	if err != nil || out != "a\nz\neverything that eve wrote was retracted in 2 rooms; 507 were searched\n" {
		t.Errorf("%v: %s", err, out)
	}
	if len(w.erased) != 2 || w.erased[1].GetCursor() != "k" || w.erased[1].GetRooms() != "live:*" || w.erased[1].GetReason() != "on request" {
		t.Errorf("asked for %v", w.erased)
	}
	if _, err := run(t, flags, "erase", "ill"); !errors.Is(err, &protocol.Error{Code: protocol.Corrupt}) || !strings.Contains(err.Error(), "done in 1 room so far") {
		t.Errorf("got %v", err)
	}
	var usage *ops.UsageError
	if _, err := run(t, flags, "erase", "a b"); !errors.As(err, &usage) {
		t.Errorf("an invalid user: %v", err)
	}
}

func TestModeratingRefusals(t *testing.T) {
	w := &warden{refuse: protocol.Trimmed}
	flags := operatortest.Serve(t, w)
	if _, err := run(t, flags, "retract", "lobby", "9"); !errors.Is(err, &protocol.Error{Code: protocol.Trimmed}) || !strings.Contains(err.Error(), "no message 9") {
		t.Errorf("got %v", err)
	}
	w.requests = nil
	for _, args := range [][]string{
		{"mute", "lobby"},
		{"mute", "a b", "ann"},
		{"mute", "lobby", "a b"},
		{"mute", "lobby", "ann", "--for", "100000h"},
		{"mute", "lobby", "ann", "--for", "-1s"},
		{"ban", "lobby", "ann", "--reason", strings.Repeat("r", protocol.MaxReason+1)},
		{"unban", "lobby", "ann", "--for", "1h"},
		{"mute", "live:*", "ann", "--purge"},
		{"retract", "lobby", "42", "--epoch", "2S"},
		{"settings", "lobby", "--raid", "--epoch", "2s"},
		{"clear", "live:*"},
		{"clear", "mod:lobby"},
		{"ban", "mod:lobby", "ann"},
		{"purge", "lobby"},
		{"purge", "live:*", "ann"},
		{"ban", "live:*", "ann", "--purge"},
		{"slow", "live:*", "5s"},
		{"retract", "lobby", "x"},
		{"retract", "lobby", "0"},
		{"slow", "lobby", "fast"},
		{"slow", "lobby", "0s"},
		{"slow", "lobby", "25h"},
		{"sanctions", "a b"},
		{"audit", "lobby"},
		{"audit", "--room", "a b"},
	} {
		_, err := run(t, flags, args...)
		if _, ok := errors.AsType[*ops.UsageError](err); !ok {
			t.Errorf("%q: got %v, want a usage error", args, err)
		}
	}
	if len(w.requests) > 0 {
		t.Errorf("core was asked for %v", w.requests)
	}
}

func TestSanctionsAreListed(t *testing.T) {
	flags := operatortest.Serve(t, &warden{})
	out, err := run(t, flags, "sanctions", "lobby")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"ann", human.Time(noon), "mia (moderator)", "(operator)", "no end", "every 5s"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
	if strings.Contains(out, "\x1b") {
		t.Errorf("a reason steers the terminal: %q", out)
	}
	out, err = run(t, flags, "sanctions", "attic", "-o", "json")
	var view struct {
		Room      string
		Sanctions []any
	}
	if err != nil || json.Unmarshal([]byte(out), &view) != nil || view.Room != "attic" || view.Sanctions == nil || len(view.Sanctions) != 0 {
		t.Errorf("%v: %s", err, out)
	}
}

func TestAuditIsMergedByTime(t *testing.T) {
	w := &warden{records: map[uint32][]*rpc.AuditRecord{}}
	record := func(shard uint32, minute int, action, detail string) {
		w.records[shard] = append(w.records[shard], &rpc.AuditRecord{
			Index: uint64(len(w.records[shard]) + 1), TimeMs: noon.Add(time.Duration(minute) * time.Minute).UnixMilli(), Actor: "mia", Action: action, Detail: detail, Shard: shard,
		})
	}
	record(0, 1, "policies", "2 policies")
	mine, _ := rpc.ShardOf(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1, 2}}}}, "lobby")
	for i := range 1200 { // more than one page
		record(3-mine, 3+i, "mute", fmt.Sprintf("room other, user u%d", i))
	}
	record(mine, 0, "ban", "room lobby, user eve")
	record(mine, 2, "mute", "room lobby2, user ann")
	record(mine, 4, "slow", "room lobby")
	flags := operatortest.Serve(t, w)
	var views []struct {
		Time   time.Time
		Shard  uint32
		Action string
		Detail string
	}
	out, err := run(t, flags, "audit", "-o", "json", "-n", "2000")
	if err != nil || json.Unmarshal([]byte(out), &views) != nil || len(views) != 1204 {
		t.Fatalf("%v: %d records", err, len(views))
	}
	for i := 1; i < len(views); i++ {
		if views[i].Time.Before(views[i-1].Time) {
			t.Fatalf("record %d is older than the one before", i)
		}
	}
	if views[0].Action != "ban" || views[1].Action != "policies" || views[1].Shard != 0 {
		t.Errorf("begins with %v", views[:2])
	}
	out, err = run(t, flags, "audit", "--room", "lobby")
	if err != nil || strings.Count(out, "\n") != 3 || !strings.Contains(out, "user eve") || !strings.Contains(out, "slow") || strings.Contains(out, "lobby2") {
		t.Errorf("%v:\n%s", err, out)
	}
	out, err = run(t, flags, "audit", "-n", "2")
	if err != nil || !strings.Contains(out, "u1199") || strings.Contains(out, "u1197") || !strings.Contains(out, "there are more") {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestEraseRejectsEmptyPattern(t *testing.T) {
	_, err := run(t, []string{"--tls", t.TempDir()}, "erase", "eve", "")
	if err == nil || !strings.Contains(err.Error(), "PATTERN is empty") {
		t.Errorf("got %v, want an error about the empty pattern", err)
	}
}

// leveled is a warden whose cluster is at a certain level.
type leveled struct {
	*warden
	level uint32
}

func (l leveled) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{State: &rpc.ControlState{Level: l.level}}, nil
}

func TestClearWarnsWhileItDeletes(t *testing.T) {
	for level, wantWarning := range map[uint32]bool{4: false, 5: true, 6: false} {
		core := leveled{&warden{}, level}
		var out, diagnostics bytes.Buffer

		err := room.Command().Run(t.Context(), append([]string{"clear", "lobby"}, operatortest.Serve(t, core)...), &out, &diagnostics)
		if err != nil {
			t.Errorf("level %d: got %v, but a script needs no --yes", level, err)
		}
		if got := strings.Contains(diagnostics.String(), "deletes the history"); got != wantWarning {
			t.Errorf("level %d: got %q, want a warning: %t", level, &diagnostics, wantWarning)
		}
	}
}
