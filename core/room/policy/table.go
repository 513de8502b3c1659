// Package policy keeps a shard's copy of the room policies, and enforces the publish rate of a room.
package policy

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Table resolves room names to policies.
type Table struct {
	tx        *txn.Tx
	version   uint64
	policies  []*rpc.Policy
	effective []*Effective // for each of policies
	fallback  *Effective
}

// Effective is a policy with its defaults filled in. It is shared and never changed.
type Effective struct {
	*rpc.Policy
	// Rooms store the fingerprint, so even after a restart they know whether a new table has changed their policy.
	Fingerprint uint64
}

// New returns a table in which every room has the default policy.
func New(tx *txn.Tx) *Table { return &Table{tx: tx, fallback: newEffective(nil)} }

// Version returns the version of the table, or 0 if none was set.
func (t *Table) Version() uint64 { return t.version }

// Set applies an encoded rpc.Policies command. It ignores a version that is not newer.
func (t *Table) Set(body []byte) (changed bool, _ protocol.Code) {
	p := &rpc.Policies{}
	if proto.Unmarshal(body, p) != nil || !checkPolicies(p) {
		return false, protocol.BadCommand
	}
	if p.Version <= t.version {
		return false, protocol.OK
	}

	t.Replace(p)
	t.tx.Put([]byte{keyspace.Policies}, body)
	return true, protocol.OK
}

// Load loads the stored table, and reports whether it is valid.
func (t *Table) Load(_, content []byte) bool {
	p := &rpc.Policies{}
	if proto.Unmarshal(content, p) != nil {
		return false
	}
	t.Replace(p)
	return true
}

// Replace changes the table in memory only.
func (t *Table) Replace(in *rpc.Policies) {
	t.version = in.GetVersion()
	t.policies = in.GetPolicies()

	t.effective = nil
	for _, p := range t.policies {
		t.effective = append(t.effective, newEffective(p))
	}
}

// RestoresRetention reports whether any policy turns retention on again in rooms that were kept forever.
func (t *Table) RestoresRetention() bool {
	return slices.ContainsFunc(t.policies, func(p *rpc.Policy) bool { return p.Keep == rpc.KeepRetention })
}

// Match returns the policy of a room.
func (t *Table) Match(room string) *Effective {
	if i := t.index(room); i >= 0 {
		return t.effective[i]
	}
	return t.fallback
}

func (t *Table) index(room string) int {
	return slices.IndexFunc(t.policies, func(p *rpc.Policy) bool { return protocol.MatchPattern(p.GetPattern(), room) })
}

func newEffective(p *rpc.Policy) *Effective {
	e := rpc.EffectivePolicy(p)
	return &Effective{e, fingerprint(e)}
}

// fingerprint is FNV-1a over the fields in order. Rooms store it. So add a new field only if the shard acts on it, and
// skip it if it is zero. Admission is left out: only edges act on it, and they read the table itself.
func fingerprint(p *rpc.Policy) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	mix := func(b byte) { h = (h ^ uint64(b)) * prime }
	number := func(v uint64) {
		for range 8 {
			mix(byte(v))
			v >>= 8
		}
	}
	text := func(s string) {
		number(uint64(len(s)))
		for i := range len(s) {
			mix(s[i])
		}
	}

	text(p.Pattern)
	text(p.Placement)
	for _, v := range []uint64{
		uint64(p.RetainMessages), p.RetainBytes, p.RetainAgeMs, uint64(p.RosterLimit), uint64(p.MessageBytes),
		uint64(p.PublishRate), uint64(p.PublishBurst), uint64(p.UserRate), uint64(p.UserBurst),
		uint64(p.SlowModeMs), p.IdleMs,
	} {
		number(v)
	}
	if p.PresenceEvents {
		mix(1)
	}
	for _, v := range p.Verbs {
		text(v)
	}

	// The remaining fields count only if they are set. Each group begins with its own tag, from 2 to 8.
	for i, list := range [][]string{p.Owners, p.Moderators} {
		if len(list) > 0 {
			mix(byte(2 + i))
			number(uint64(len(list)))
		}
		for _, v := range list {
			text(v)
		}
	}

	for i, v := range []string{p.Role, p.Filter, p.Hook} {
		if v != "" {
			mix(byte(4 + i))
			text(v)
		}
	}
	if p.FilterSeverity != 0 {
		mix(7)
		number(uint64(p.FilterSeverity))
	}
	if p.Track != "" || p.Keep != "" || p.QuotaMessages != 0 || p.QuotaBytes != 0 {
		mix(8)
		text(p.Track)
		text(p.Keep)
		number(uint64(p.QuotaMessages))
		number(p.QuotaBytes)
	}
	return h
}

// checkPolicies reports whether a table may be applied. Control has checked the rest, and EffectivePolicy reduces
// values that another version may have allowed.
func checkPolicies(p *rpc.Policies) bool {
	if len(p.Policies) > rpc.MaxPolicies {
		return false
	}
	for _, q := range p.Policies {
		if len(q.Pattern) > rpc.MaxPattern {
			return false
		}
	}
	return true
}
