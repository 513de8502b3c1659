package room

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// table is the shard's copy of the policies, together with the effective ones.
type table struct {
	version   uint64
	policies  []*rpc.Policy
	effective []*effective // for each of policies
	fallback  *effective
}

// effective is an effective policy with its fingerprint. Rooms store the fingerprint, so even after a restart they
// know whether a new table has changed their policy.
type effective struct {
	*rpc.Policy
	fingerprint uint64
}

func newTable(version uint64, policies []*rpc.Policy) *table {
	t := &table{version: version, policies: policies, fallback: newEffective(nil)}
	for _, p := range policies {
		t.effective = append(t.effective, newEffective(p))
	}
	return t
}

func (t *table) match(room string) *effective {
	for i, p := range t.policies {
		if protocol.MatchPattern(p.GetPattern(), room) {
			return t.effective[i]
		}
	}
	return t.fallback
}

func newEffective(p *rpc.Policy) *effective {
	e := rpc.EffectivePolicy(p)
	return &effective{e, fingerprint(e)}
}

// fingerprint is FNV-1a over the fields in order. Rooms store it. So add a new field only if this package acts on it, and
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
