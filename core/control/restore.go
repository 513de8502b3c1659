package control

import (
	"hash/maphash"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These identify the audit record of a restore.
const (
	restoreActor  = "restore"
	restoreAction = "restore"
)

// Counts summarises the key-value entries (KVs) of a control shard, as they are read from a backup or a data directory.
type Counts struct {
	Erasures   []*rpc.Erasure // the oldest first
	Deletions  Deletions
	Restores   []string // the details of the audit records that Renew has added
	Recoveries []string // the details of the audit records of recovered shards
	Audit      uint64
	Trail      auditlog.Trail
	Sum        uint64 // the sum of the KVs' hashes; comparable only within one process

	control *Control
}

var countsSeed = maphash.MakeSeed()

// NewCounts returns empty counts.
func NewCounts() *Counts { return &Counts{control: New()} }

// Add checks and counts a KV. The KVs must come in order.
func (c *Counts) Add(key, value []byte) error {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}
	c.Sum += maphash.Comparable(countsSeed, [2]string{string(key), string(content)})

	switch key[0] {
	case keyAudit:
		c.Audit++
		record := &rpc.AuditRecord{}
		if err := proto.Unmarshal(content, record); err != nil {
			return err
		}
		c.Trail = append(c.Trail, auditlog.PointOf(record))
		if record.Actor == restoreActor && record.Action == restoreAction {
			c.Restores = append(c.Restores, record.Detail)
		}
		if record.Action == recoveryAction {
			c.Recoveries = append(c.Recoveries, record.Detail)
		}
	case keyErasure:
		c.Erasures = append(c.Erasures, &rpc.Erasure{})
		return proto.Unmarshal(content, c.Erasures[len(c.Erasures)-1])
	case keyDeletion, keyLater:
		if string(key) == retiredKeysKey {
			return c.control.loadKV(key, content)
		}
		return c.Deletions.add(key, content)
	case keyChunk:
		// The chunks of filter bundles are not part of the state in memory.
	default:
		return c.control.loadKV(key, content)
	}
	return nil
}

// AfterAudit reports whether a key sorts after all audit records, so that Counts.Trail is complete.
func AfterAudit(key []byte) bool { return key[0] > keyAudit }

// State returns the state that the KVs make, and the wall-clock time of its last entry.
func (c *Counts) State() (state *rpc.ControlState, wallMS int64) {
	c.control.build()
	return c.control.state, c.control.WallTimeMS()
}

// WallClock returns how the log's time relates to wall-clock time.
func (c *Counts) WallClock() machine.WallClock { return c.control.wallClock }

// A Renewal describes how to turn the state of an old cluster into the state of a new one.
type Renewal struct {
	Cluster     string
	RenewedFrom []string
	Node        string // the only member. The others count as removed, so that their ids are not used again
	WallMS      int64  // the current wall-clock time
	ResumeMS    int64  // the wall-clock time at which the cluster resumes, which decides what has expired
	Detail      string // for the audit log
	// Tables are the room shards' copies of the policies, sanctions and webhooks. Control adopts any that are newer than
	// its own, because the shards would otherwise ignore its next versions.
	Tables []*rpc.ControlState
	// Unpublished is the planned split, if its shard has carried it out.
	Unpublished *rpc.CutShard
}

// Renew changes a store that has a copy of the old state.
func Renew(store machine.Store, r Renewal) error {
	c := New()
	if err := c.Load(store); err != nil {
		return err
	}

	c.batch = store
	c.init.Cluster = r.Cluster
	c.init.RenewedFrom = r.RenewedFrom
	c.putMessage([]byte{keyInit}, c.init)

	for _, n := range c.nodes {
		if n.Id != r.Node {
			n.Removed = true
			n.Voter = false
			c.putMessage(append([]byte{keyNode}, n.Id...), n)
		}
	}

	store.Delete([]byte{keyDrill}) // a drill that was running must not begin again
	for _, t := range r.Tables {
		keepNewer(c, keyPolicies, &c.policies, t.GetPolicies())
		keepNewer(c, keySanction, &c.sanctions, t.GetSanctions())
		keepNewer(c, keyWebhooks, &c.hooks, t.GetWebhooks())
	}

	c.time = max(c.time, c.wallClock.LogTimeMS(r.ResumeMS))
	c.storeMeta()

	// The audit record needs the current wall-clock time. This comes after storeMeta, because level 1 cannot store
	// c.wallClock.
	c.wallClock.Update(c.time, r.WallMS)
	if err := c.renewLayout(r); err != nil {
		return err
	}
	c.record(restoreActor, restoreAction, r.Detail)
	return store.Commit()
}

// renewLayout gives all shards to the only node. Control's leader spreads them again when others join.
func (c *Control) renewLayout(r Renewal) error {
	if c.layout == nil {
		return nil
	}
	if d := r.Unpublished; d != nil {
		c.changeLayout(func(l *rpc.Layout) {
			l.Planned.Cut = d.Cut
			l.LastShard = max(l.LastShard, d.Cut.To)
		})
		c.build()
		if err := c.splitDecided(d); err != nil {
			return err
		}
	}

	c.changeDesiredLayout(func(l *rpc.Layout) {
		l.Planned = nil
		l.Recovering = 0
		for i, old := range l.Replicas {
			l.Replicas[i] = &rpc.Replicas{Shard: old.Shard, Revision: l.Revision, Voters: []string{r.Node}, Settled: true}
		}
	})
	c.editPlacements(func(init *rpc.Init) {
		for _, p := range init.Placements {
			p.ConfinedMs = 0
		}
	})
	return nil
}

type versioned interface {
	proto.Message
	GetVersion() uint64
}

func keepNewer[T versioned](c *Control, kind byte, own *T, other T) {
	if other.GetVersion() > (*own).GetVersion() {
		*own = other
		c.putMessage([]byte{kind}, other)
	}
}
