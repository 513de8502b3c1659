package service

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// pageAudit is the number of records in one request.
const pageAudit = 500

// Audit is a record of who changed what.
type Audit struct {
	Time    time.Time `json:"time"`
	TimeMS  int64     `json:"time_ms" doc:"the same time, in milliseconds since 1970"`
	Shard   uint32    `json:"shard" doc:"shard whose log has the record; 0: control"`
	Index   uint64    `json:"index" doc:"number of the record in the shard's log"`
	Actor   string    `json:"actor"`
	Action  string    `json:"action"`
	Detail  string    `json:"detail,omitempty"`
	Summary string    `json:"summary" doc:"the record as a sentence, for people; its wording may change"`
}

// An AuditQuery selects the newest records that match all of its fields. Empty ones match everything.
type AuditQuery struct {
	Room     string
	User     string // whom the action was about
	Actor    string // as in the record, or the short name that the summary has
	Actions  []string
	BeforeMS int64
	Limit    int
	// Paged keeps the records of one millisecond together, so that the time of the oldest one
	// can be the next BeforeMS. The response exceeds Limit only if it has a single millisecond.
	Paged bool
}

// Check refuses names that cannot be in a record.
func (q *AuditQuery) Check() error {
	if q.Room != "" {
		if _, err := protocol.CanonicalRoom(q.Room); err != nil {
			return err
		}
	}
	if q.User != "" && protocol.CheckUser(q.User) != nil {
		return protocol.Errorf(protocol.BadArgument, "user must be a user id, as in the claim sub of a token, not %.70q", q.User)
	}
	return nil
}

func (q *AuditQuery) matches(r *rpc.AuditRecord) bool {
	tooNew := q.BeforeMS != 0 && r.GetTimeMs() >= q.BeforeMS
	otherAction := len(q.Actions) > 0 && !slices.Contains(q.Actions, r.GetAction())
	if tooNew || otherAction {
		return false
	}
	if q.Actor != "" && q.Actor != r.GetActor() && q.Actor != shortActor(r.GetActor()) {
		return false
	}

	if q.Room == "" && q.User == "" {
		return true
	}
	d := parseDetail(r)
	return (q.Room == "" || q.Room == d.room) && (q.User == "" || q.User == d.user)
}

// ReadAudit merges the audit logs of control and of the room shards, by time, and
// returns the newest records. more reports whether there are older ones. With a room
// it skips the room shards that never had the room, because records stay where they were written.
func ReadAudit(ctx context.Context, core rpc.OperatorClient, state *rpc.ControlState, q AuditQuery) (records []Audit, more bool, err error) {
	shards := append([]uint32{0}, rpc.RoomShards(state)...) // with control
	if q.Room != "" {
		shards = shardsEver(state, q.Room)
		if len(shards) == 0 {
			return nil, false, protocol.Errorf(protocol.Unavailable, "the core node does not know yet which shard has %s; try again", q.Room)
		}
		if state.GetLevel() >= rpc.LevelModeration {
			shards = append(shards, 0) // the control shard records when staff have read a room
		}
	}

	var kept []*rpc.AuditRecord
	for _, shard := range shards {
		// Read the whole log, whose length is limited.
		var after uint64
		for {
			page, err := core.Audit(ctx, &rpc.AuditRequest{After: after, Limit: pageAudit, Shard: shard})
			if err != nil {
				return nil, false, err
			}

			pageStart := after
			for _, r := range page.GetRecords() {
				after = max(after, r.GetIndex())
				if q.matches(r) {
					r.Shard = shard
					kept = append(kept, r)
				}
			}

			// Keep only the newest Limit records, but do not split a millisecond yet.
			slices.SortStableFunc(kept, func(a, b *rpc.AuditRecord) int { return cmp.Compare(a.GetTimeMs(), b.GetTimeMs()) })
			if older := startOfMillisecond(kept, len(kept)-q.Limit); older > 0 {
				kept = slices.Delete(kept, 0, older)
				more = true
			}

			if after == pageStart {
				break
			}
		}
	}

	from := max(len(kept)-q.Limit, 0)
	if q.Paged && from > 0 {
		// The limit would split the oldest millisecond. Leave all of that millisecond
		// to the next page, unless it is the only one.
		from = max(slices.IndexFunc(kept, func(r *rpc.AuditRecord) bool { return r.GetTimeMs() != kept[0].GetTimeMs() }), 0)
	}

	records = []Audit{}
	for _, r := range kept[from:] {
		records = append(records, Audit{
			Time: time.UnixMilli(r.GetTimeMs()).UTC(), TimeMS: r.GetTimeMs(), Shard: r.GetShard(), Index: r.GetIndex(),
			Actor: r.GetActor(), Action: r.GetAction(), Detail: r.GetDetail(), Summary: summary(r),
		})
	}
	return records, more || from > 0, nil
}

// shardsEver returns all shards that have ever stored a room.
func shardsEver(state *rpc.ControlState, room string) []uint32 {
	// Start at the shard that the room's name had before any split, then follow each split that moved it.
	shard, ok := rpc.ShardOf(&rpc.ControlState{Routes: &rpc.Routes{First: rpc.FirstShards(state)}}, room)
	if !ok {
		return nil
	}

	shards := []uint32{rpc.Successor(state, shard)} // after a recovery, the shard's successor has its records
	for _, split := range state.GetRoutes().GetCuts() {
		if split.GetFrom() == shard && split.Moves(room) {
			shard = split.GetTo()
			if successor := rpc.Successor(state, shard); !slices.Contains(shards, successor) {
				shards = append(shards, successor)
			}
		}
	}
	return shards
}

// startOfMillisecond returns the index of the first record that has the time of record i.
// If i is out of range, it is returned unchanged.
func startOfMillisecond(records []*rpc.AuditRecord, i int) int {
	for i > 0 && i < len(records) && records[i-1].GetTimeMs() == records[i].GetTimeMs() {
		i--
	}
	return i
}

// shortActor returns the person behind an actor, or else the name of the process.
// For example, "spiffe://barrage/prod/federation/eu-1/admin" becomes "admin".
func shortActor(actor string) string {
	// A decision about the cluster's level is appended to the actor, as in "olga, who holds the level at 2".
	actor, _, _ = strings.Cut(actor, ", who ")
	rest, ok := strings.CutPrefix(actor, "spiffe://barrage/")
	if !ok {
		return actor
	}
	parts := strings.SplitN(rest, "/", 4) // cluster, role, name and person
	return parts[len(parts)-1]
}
