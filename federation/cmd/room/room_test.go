package room_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// operator is a core node with 1,200 empty rooms and one room with three messages.
type operator struct {
	rpc.UnimplementedOperatorServer
	breakCRC bool
}

func (o *operator) ListRooms(_ context.Context, r *rpc.ListRoomsRequest) (*rpc.ListRoomsResponse, error) {
	from := 0
	if r.GetCursor() != "" {
		if _, err := fmt.Sscan(r.GetCursor(), &from); err != nil {
			return nil, err
		}
	}
	page := &rpc.ListRoomsResponse{}
	for i := from; i < 1200 && len(page.GetRooms()) < int(r.GetLimit()); i++ {
		if name := fmt.Sprintf("room-%04d", i); protocol.MatchPattern(r.GetPattern(), name) {
			page.Rooms = append(page.Rooms, &rpc.RoomDetail{Room: name, Survive: "zone"})
		}
		page.Cursor = fmt.Sprint(i + 1)
		if i+1 == 1200 {
			page.Cursor = ""
		}
	}
	return page, nil
}

func (o *operator) ShowRoom(_ context.Context, r *rpc.HeadRequest) (*rpc.RoomDetail, error) {
	if r.GetRoom() != "lobby" {
		return &rpc.RoomDetail{Code: uint32(protocol.NotFound)}, nil
	}
	return &rpc.RoomDetail{
		Room: "lobby", Shard: 3, Epoch: 35, First: 1, Head: 3, Survive: "region", Leader: "c2", RecoveryTimeMs: 5000, Placement: "tokyo", Home: "ap-east",
		Policy: &rpc.Policy{Pattern: "*", RetainMessages: 1000, Verbs: []string{"join"}, Reactions: []string{"heart", "clap"}},
	}, nil
}

func (o *operator) RoomHistory(_ context.Context, r *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	if r.GetRoom() != "lobby" {
		return &rpc.HistoryPage{Code: uint32(protocol.NotFound)}, nil
	}
	if !r.GetReverse() && r.GetFrom() > 3 {
		return &rpc.HistoryPage{Code: uint32(protocol.Future), First: 1, Head: 3}, nil
	}
	page := &rpc.HistoryPage{First: 1, Head: 3, Start: 1, Count: 3}
	for i, text := range []string{"hello", "\x1b[2Jgone", "日本語\nline"} {
		page.Records = protocol.AppendRecord(page.GetRecords(), uint64(i+1), noon.UnixMilli(), protocol.AppendBody(nil, "ann", "Ann", "chat", text, nil))
	}
	page.Crc = protocol.CRC(page.GetRecords())
	if o.breakCRC {
		page.Crc++
	}
	return page, nil
}

var noon = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

func TestMain(m *testing.M) {
	operatortest.WithoutContexts()
	m.Run()
}

func run(t *testing.T, flags []string, args ...string) (string, error) {
	t.Helper()
	var out, diagnostics bytes.Buffer
	err := room.Command().Run(t.Context(), append(args, flags...), &out, &diagnostics)
	return out.String(), err
}

func TestListGoesThroughThePages(t *testing.T) {
	flags := operatortest.Serve(t, &operator{})
	out, err := run(t, flags, "list", "-n", "1100", "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
	var rooms []struct{ Room, Survive string }
	if err := json.Unmarshal([]byte(out), &rooms); err != nil {
		t.Fatal(err)
	}
	if len(rooms) != 1100 || rooms[1099].Room != "room-1099" || rooms[0].Survive != "zone" {
		t.Errorf("%d rooms", len(rooms))
	}
	out, err = run(t, flags, "list", "room-11*", "-n", "2000")
	if err != nil || strings.Count(out, "\n") != 101 || strings.Contains(out, "there are more") {
		t.Errorf("%v:\n%s", err, out)
	}
	out, err = run(t, flags, "list")
	if err != nil || !strings.Contains(out, "there are more") {
		t.Errorf("%v:\n%s", err, out)
	}
	if out, err = run(t, flags, "list", "none", "-o", "json"); err != nil || strings.TrimSpace(out) != "[]" {
		t.Errorf("%v: %s", err, out)
	}
}

// archive is a core node whose room has 2,500 messages, of which 700 fit into a page.
type archive struct {
	rpc.UnimplementedOperatorServer
}

func (archive) RoomHistory(_ context.Context, r *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	page, n := &rpc.HistoryPage{First: 1, Head: 2500}, uint64(min(r.GetLimit(), 700))
	first, last := r.GetFrom(), min(r.GetFrom()+n-1, 2500)
	page.More = last < 2500
	if r.GetReverse() {
		last = cmp.Or(r.GetFrom(), 2500)
		first = last + 1 - min(n, last)
		page.More = first > 1
	}
	for seq := first; seq <= last; seq++ {
		page.Records = protocol.AppendRecord(page.GetRecords(), seq, noon.UnixMilli(), protocol.AppendBody(nil, "ann", "", "", "hi", nil))
	}
	page.Crc = protocol.CRC(page.GetRecords())
	return page, nil
}

func TestHistoryGoesThroughThePages(t *testing.T) {
	flags := operatortest.Serve(t, archive{})
	for args, want := range map[string]struct {
		first, count int
		more         bool
	}{"--from 1 -n 2500": {1, 2500, false}, "--from 2 -n 1500": {2, 1500, true}, "-n 9000": {1, 2500, false}, "-n 2499": {2, 2499, true}} {
		var out, notes bytes.Buffer
		var messages []struct{ Seq int }
		err := room.Command().Run(t.Context(), append(strings.Fields("history lobby -o json "+args), flags...), &out, &notes)
		if err := errors.Join(err, json.Unmarshal(out.Bytes(), &messages)); err != nil || len(messages) != want.count || strings.Contains(notes.String(), "there are more") != want.more {
			t.Fatalf("%s: %d messages, %q, %v", args, len(messages), &notes, err)
		}
		for i, m := range messages {
			if m.Seq != want.first+i {
				t.Fatalf("%s: message %d has seq %d", args, i, m.Seq)
			}
		}
	}
}

func TestNotesGoToStandardError(t *testing.T) {
	for args, c := range map[string]struct {
		core rpc.OperatorServer
		want string
	}{
		"list":           {&operator{}, "there are more"},
		"ban lobbby eve": {&warden{}, "there is no room lobbby at the moment"},
		"slow lobbby 5s": {&warden{}, "there is no room lobbby at the moment"},
		"ban live:* eve": {&warden{}, ""},
	} {
		var out, notes bytes.Buffer
		err := room.Command().Run(t.Context(), append(strings.Fields(args+" -o json"), operatortest.Serve(t, c.core)...), &out, &notes)
		if err != nil || !json.Valid(out.Bytes()) || !strings.Contains(notes.String(), c.want) || c.want == "" && notes.Len() > 0 {
			t.Errorf("%s: %v, %q", args, err, &notes)
		}
	}
}

func TestShow(t *testing.T) {
	flags := operatortest.Serve(t, &operator{})
	out, err := run(t, flags, "show", "lobby")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"3, led by c2", "a region", "recovery point", "5s", "1 to 3", "z", "heart, clap", "tokyo", "ap-east"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
	_, err = run(t, flags, "show", "attic")
	if !errors.Is(err, &protocol.Error{Code: protocol.NotFound}) {
		t.Errorf("got %v", err)
	}
}

// Texts of users cannot control the operator's terminal.
func TestHistoryIsPrintable(t *testing.T) {
	out, err := run(t, operatortest.Serve(t, &operator{}), "history", "lobby")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out, "\x1b") || strings.Count(out, "\n") != 4 || !strings.Contains(out, `日本語\nline`) {
		t.Errorf("got %q", out)
	}
}

// A moderation feed does not exist until it is used, which must not look like a mistyped name.
func TestHistoryOfMissingRoom(t *testing.T) {
	flags := operatortest.Serve(t, &operator{})
	for name, want := range map[string]string{
		"attic":     "there is no room attic",
		"mod:lobby": "the moderation feed mod:lobby has no entries",
	} {
		_, err := run(t, flags, "history", name)
		if !errors.Is(err, &protocol.Error{Code: protocol.NotFound}) || !strings.Contains(err.Error(), want) {
			t.Errorf("history %s: got %v, want not_found with %q", name, err, want)
		}
	}
}

func TestHistoryRefusals(t *testing.T) {
	for args, want := range map[string]string{
		"--since 1h": "once the core nodes are upgraded", "--since 1h --from 1": "not both", "--since noon": "or a duration",
		"--since 2026-05-01T20:00Z": "once the core nodes are upgraded",
	} {
		if _, err := run(t, operatortest.Serve(t, &operator{}), strings.Fields("history lobby "+args)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	if _, err := run(t, operatortest.Serve(t, &operator{}), "history", "lobby", "--from", "9"); !errors.Is(err, &protocol.Error{Code: protocol.Future}) {
		t.Errorf("got %v", err)
	}
	if _, err := run(t, operatortest.Serve(t, &operator{breakCRC: true}), "history", "lobby"); !errors.Is(err, &protocol.Error{Code: protocol.Corrupt}) {
		t.Errorf("got %v", err)
	}
}

func TestUsageErrors(t *testing.T) {
	for _, args := range [][]string{
		{"drop", "lobby"},
		{"show"},
		{"show", "a", "b"},
		{"list", "-o", "xml"},
		{"list", "--timeout", "10"},
		{"list", "-n", "0"},
	} {
		_, err := run(t, nil, args...)
		if _, ok := errors.AsType[*ops.UsageError](err); !ok {
			t.Errorf("%q: got %v, want a usage error", args, err)
		}
	}
	if _, err := run(t, []string{"--tls", t.TempDir()}, "list"); err == nil || !strings.Contains(err.Error(), "barrage cert issue") {
		t.Errorf("without credentials: %v", err)
	}
}
