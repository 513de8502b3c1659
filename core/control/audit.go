package control

import (
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// lateReadMS is the delay from which the record of a read also says when the read happened.
const lateReadMS = 5000

// Audit returns the audit records with an index above after, the oldest first, at most limit of them (0: all).
func (c *Control) Audit(after uint64, limit int) []*rpc.AuditRecord {
	return c.audit.List(after, limit)
}

// record adds a change by the staff or by core to the audit log, and marks the state as changed.
func (c *Control) record(actor, action, detail string) {
	c.changed = true
	c.addRecord(auditlog.Owner{}, actor, action, detail)
}

// recordEdge adds what an edge reports about itself to the audit log, and marks the state as changed.
func (c *Control) recordEdge(actor, action, detail string) {
	c.changed = true
	c.addRecord(auditlog.Owner{Pool: auditlog.Edges}, actor, action, detail)
}

// recordModeration adds a moderation to the audit log, and marks the state as changed. If it came from a back end, the
// record names that back end as the actor, not the edge that passed it on.
func (c *Control) recordModeration(actor string, m *rpc.Moderate, detail string) {
	var owner auditlog.Owner
	if m.Rank == uint32(rpc.Rank_BACK_END) && c.Level() >= rpc.LevelModeration {
		owner, actor = auditlog.Application(m), m.Actor
	}
	c.changed = true
	c.addRecord(owner, actor, m.Action, detail)
}

// recordRead adds a staff member's read of a room to the audit log. It does not mark the state as changed, because that
// would send the state to all edges.
func (c *Control) recordRead(actor string, in *rpc.StaffRead) *protocol.Error {
	if err := rpc.FeatureStaffReads.Require(c.Level()); err != nil {
		return err
	}
	detail := "room " + in.GetRoom()
	if c.WallTimeMS()-in.GetTimeMs() >= lateReadMS {
		detail += ", at " + time.UnixMilli(in.GetTimeMs()).UTC().Format(time.RFC3339)
	}
	c.addRecord(auditlog.Owner{Pool: auditlog.Reads, Source: in.GetPerson()}, actor, in.GetAction(), detail)
	return nil
}

func (c *Control) addRecord(owner auditlog.Owner, actor, action, detail string) {
	if len(detail) > maxDetail {
		detail = strings.ToValidUTF8(detail[:maxDetail], "") + "…"
	}
	r := &rpc.AuditRecord{TimeMs: c.WallTimeMS(), Actor: actor, Action: action, Detail: detail}
	evicted := c.audit.Add(r, owner, c.Level(), c.maxAudit)
	c.putMessage(auditKey(r.Index), r)
	if evicted != nil {
		c.batch.Delete(auditKey(evicted.Index))
	}
}
