package service_test

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// auditLog is a cluster with one room shard, which has these records.
type auditLog struct {
	rpc.OperatorClient
	records []*rpc.AuditRecord
}

func (l *auditLog) add(ms int64, actor, action, detail string) {
	l.records = append(l.records, &rpc.AuditRecord{Index: uint64(len(l.records) + 1), TimeMs: ms, Actor: actor, Action: action, Detail: detail})
}

func (l *auditLog) Audit(_ context.Context, q *rpc.AuditRequest, _ ...grpc.CallOption) (*rpc.AuditResponse, error) {
	if q.GetShard() == 0 {
		return &rpc.AuditResponse{}, nil
	}
	rest := l.records[q.GetAfter():]
	return proto.CloneOf(&rpc.AuditResponse{Records: rest[:min(len(rest), int(q.GetLimit()))]}), nil
}

func (l *auditLog) read(t *testing.T, q service.AuditQuery) ([]service.Audit, bool) {
	t.Helper()
	state := &rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}}
	records, more, err := service.ReadAudit(t.Context(), l, state, q)
	if err != nil {
		t.Fatal(err)
	}
	return records, more
}

func TestAuditRecordsAreSentencesAndCanBeFiltered(t *testing.T) {
	const olga = "spiffe://barrage/dev/federation/f1/olga"
	l := &auditLog{}
	cases := [][4]string{
		{"mia", "ban", "room live:1, user eve, for 10m0s, as moderator: {who}, user bob", "mia banned eve from live:1 for 10m: {who}, user bob"},
		{olga, "mute", "rooms live:*, user bob", "olga muted bob in all rooms of live:*"},
		{"olga", "retract", "room lobby, message 7, as operator", "olga removed message 7 in lobby"},
		{"mia", "slow", "room lobby, as owner", "mia set the slow mode of lobby to that of its policy"},
		{olga, "disconnect_user", "eve, tokens revoked: stolen", "olga disconnected eve, tokens revoked: stolen"},
		{"control", "edge_lapsed", "e1 (3fa9) in eu", "Edge e1 in eu stopped answering"},
		{olga + ", who holds the level at 2: wait", "put_node", "n1 at a in eu", "olga holds the level at 2: wait"},
		{"mia", "new_thing", "x", "mia: new thing: x"},
	}
	for i, c := range cases {
		l.add(int64(i+1), c[0], c[1], c[2])
	}
	records, _ := l.read(t, service.AuditQuery{Limit: 100})
	for i, c := range cases {
		if records[i].Summary != c[3] {
			t.Errorf("got %q, want %q", records[i].Summary, c[3])
		}
	}
	for _, c := range []struct {
		q    service.AuditQuery
		want []uint64
	}{
		{service.AuditQuery{User: "eve"}, []uint64{1, 5}},
		{service.AuditQuery{User: "bob"}, []uint64{2}},
		{service.AuditQuery{Actor: "olga"}, []uint64{2, 3, 5, 7}},
		{service.AuditQuery{Room: "lobby", Actor: "mia"}, []uint64{4}},
		{service.AuditQuery{Actions: []string{"ban", "mute"}, BeforeMS: 2}, []uint64{1}},
	} {
		c.q.Limit = 100
		records, _ := l.read(t, c.q)
		if !slices.EqualFunc(records, c.want, func(a service.Audit, index uint64) bool { return a.Index == index }) {
			t.Errorf("%+v: got %v, want %v", c.q, records, c.want)
		}
	}
}

func TestAuditPagesSkipNothing(t *testing.T) {
	l := &auditLog{}
	for i := range int64(600) {
		l.add(1+i*i/4000, "mia", "ban", "room lobby") // from 3 to 64 records in a millisecond
	}
	next, q := uint64(600), service.AuditQuery{Limit: 25, Paged: true}
	for more := true; more; {
		var records []service.Audit
		records, more = l.read(t, q)
		for _, r := range slices.Backward(records) {
			if r.Index != next {
				t.Fatalf("got record %d, want %d", r.Index, next)
			}
			next--
		}
		q.BeforeMS = records[0].TimeMS
	}
	if next != 0 {
		t.Errorf("%d records were not read", next)
	}
}

func TestAuditCoversEarlierShards(t *testing.T) {
	l := &auditLog{} // every room shard has this record
	l.add(1, "mia", "ban", "room lobby, user eve, as moderator")
	lobby := []*rpc.CutRule{{Pattern: "lobby", Moves: true}}
	state := &rpc.ControlState{Routes: &rpc.Routes{First: []uint32{1}, Cuts: []*rpc.Cut{
		{From: 1, To: 2}, {From: 1, To: 3, Rules: lobby}, {From: 3, To: 1, Rules: lobby},
	}}}
	records, _, err := service.ReadAudit(t.Context(), l, state, service.AuditQuery{Room: "lobby", Limit: 10})
	if err != nil || len(records) != 2 || records[0].Shard != 1 || records[1].Shard != 3 {
		t.Errorf("got %+v, %v; want the records of shards 1 and 3", records, err)
	}
}
