package rpc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol"
)

// Limits for policies. Control refuses higher values. They are also cut here, so that
// memory stays bounded whatever the log contains.
const (
	MaxRetainMessages = 1_000_000 // 4 bytes of memory each
	MaxRetainBytes    = 4 << 30   // of one room, on disk
	MaxRetainAge      = 366 * 24 * time.Hour
	MaxRosterLimit    = 10_000  // about 200 bytes of memory each
	MaxPublishRate    = 100_000 // more than one shard can append
	MaxIdle           = 366 * 24 * time.Hour
	MaxSlowMode       = 24 * 60 * 60 * 1000 // ms
	MaxPolicies       = 1000                // each new room is compared with all of them
	MaxPattern        = protocol.MaxRoomName + 16
	MaxModerators     = 100    // owners, and moderators, of one policy
	MaxAllModerators  = 10_000 // of all policies together: every edge receives the table in one message, of 4 MiB at most
)

const maxSeverity = 4 // of a filter entry

// EffectivePolicy returns a copy of p with defaults filled in and values cut to their
// limits. nil means the built-in default policy.
func EffectivePolicy(p *Policy) *Policy {
	e := &Policy{Pattern: "*"}
	if p != nil {
		e = proto.Clone(p).(*Policy)
	}
	if e.Placement == "" {
		e.Placement = DefaultPlacement
	}
	for _, n := range policyNumbers {
		if m, f, value := n.of(e); n.zero > 0 {
			setNumber(m, f, min(cmp.Or(value, n.zero), n.most))
		}
	}
	return e
}

// A policyNumber is a number in a policy, by its name in the schema.
type policyNumber struct {
	name protoreflect.Name
	zero uint64 // the built-in default, which 0 stands for; 0: there is none
	most uint64
}

// policyNumbers are the numbers in a policy that have a range; docs/policies.md explains them.
var policyNumbers = []policyNumber{
	{"retain_messages", 1000, MaxRetainMessages},
	{"retain_bytes", 1 << 20, MaxRetainBytes},
	{"retain_age_ms", millis(24 * time.Hour), millis(MaxRetainAge)},
	{"roster_limit", 500, MaxRosterLimit},
	{"message_bytes", 4 << 10, protocol.MaxMessage},
	{"publish_rate", 500, MaxPublishRate},
	{"publish_burst", 1000, MaxPublishRate},
	{"user_rate", 10, MaxPublishRate},
	{"user_burst", 20, MaxPublishRate},
	{"slow_mode_ms", 0, MaxSlowMode},
	{"idle_ms", millis(10 * time.Minute), millis(MaxIdle)},
	{"filter_severity", 0, maxSeverity},
}

func (n policyNumber) of(p *Policy) (m protoreflect.Message, f protoreflect.FieldDescriptor, value uint64) {
	m = p.ProtoReflect()
	f = m.Descriptor().Fields().ByName(n.name)
	return m, f, m.Get(f).Uint()
}

func setNumber(m protoreflect.Message, f protoreflect.FieldDescriptor, value uint64) {
	if f.Kind() == protoreflect.Uint32Kind {
		m.Set(f, protoreflect.ValueOfUint32(uint32(value)))
		return
	}
	m.Set(f, protoreflect.ValueOfUint64(value))
}

func millis(d time.Duration) uint64 { return uint64(d.Milliseconds()) }

// Verbs are the verbs that a policy may allow for everybody.
var Verbs = []string{"join", "publish", "history", "members"}

// CheckPolicies checks a policy table that an operator wants to set. placements are those
// that exist.
func CheckPolicies(policies []*Policy, placements []*Placement) error {
	if len(policies) > MaxPolicies {
		return fmt.Errorf("%d policies; the limit is %d", len(policies), MaxPolicies)
	}
	seen := make(map[string]bool)
	moderators := 0
	for i, p := range policies {
		if err := checkPolicy(p, placements); err != nil {
			return fmt.Errorf("policy %d (pattern %.80q): %w", i+1, p.GetPattern(), err)
		}
		if seen[p.Pattern] {
			return fmt.Errorf("policy %d: pattern %q is listed twice; the second one would never match", i+1, p.Pattern)
		}
		seen[p.Pattern] = true
		moderators += len(p.Owners) + len(p.Moderators)
	}
	if moderators > MaxAllModerators {
		return fmt.Errorf("%d owners and moderators in all policies; the limit is %d: give the others the role in their token", moderators, MaxAllModerators)
	}
	return nil
}

// CheckPoliciesOfLevel1 returns an error for policies that CheckPolicies accepts but the
// first release refuses. Control uses it until every node is newer; otherwise replicas
// would disagree about the policies.
func CheckPoliciesOfLevel1(policies []*Policy) error {
	for _, p := range policies {
		for _, user := range slices.Concat(p.Owners, p.Moderators) {
			if strings.ContainsAny(user[:1], "_-+@") || strings.ContainsAny(user, `'/\!#`) {
				return fmt.Errorf("policy of pattern %.80q: %q: user ids of this kind need level 2 of the cluster; see barrage core level", p.Pattern, user)
			}
		}
	}
	return nil
}

// CheckAdmission returns an error for a bad value of admission. The first release does
// not know the field and accepts every value, so control may only call this when all
// nodes are newer. Until then edges treat unknown values as closed.
func CheckAdmission(policies []*Policy) error {
	for _, p := range policies {
		if all := []string{"off", "open", "closed"}; p.Admission != "" && !slices.Contains(all, p.Admission) {
			return fmt.Errorf("policy of pattern %.80q: admission %.80q: use one of %v", p.Pattern, p.Admission, all)
		}
	}
	return nil
}

// CheckDeliverRates returns an error for a bad deliver_rate. The first release accepts every
// value, so control may only call this from LevelSamples on.
func CheckDeliverRates(policies []*Policy) error {
	for _, p := range policies {
		if protocol.CheckDeliverRate(p.GetDeliverRate()) != nil {
			return fmt.Errorf("policy of pattern %.80q: deliver_rate %d: use one of %v, or 0 for all messages", p.GetPattern(), p.GetDeliverRate(), protocol.DeliverRates())
		}
	}
	return nil
}

func checkPolicy(p *Policy, placements []*Placement) error {
	switch {
	case p.GetPattern() == "":
		return fmt.Errorf("pattern must not be empty; * covers every room")
	case len(p.Pattern) > MaxPattern:
		return fmt.Errorf("pattern must have at most %d bytes", MaxPattern)
	case !utf8.ValidString(p.Pattern):
		return fmt.Errorf("pattern must be valid UTF-8")
	case p.Placement != "" && !slices.ContainsFunc(placements, func(q *Placement) bool { return q.Name == p.Placement }):
		return fmt.Errorf("placement %.80q does not exist", p.Placement)
	}
	for _, n := range policyNumbers {
		if _, _, value := n.of(p); value > n.most {
			return fmt.Errorf("%s is %d; the limit is %d", n.name, value, n.most)
		}
	}
	for _, v := range p.Verbs {
		if !slices.Contains(Verbs, v) {
			return fmt.Errorf("verb %.80q: use one of %v", v, Verbs)
		}
	}
	return checkModeration(p)
}

// checkModeration checks the moderators and the settings of the filter.
func checkModeration(p *Policy) error {
	for _, list := range []struct {
		name  string
		users []string
	}{{"owners", p.Owners}, {"moderators", p.Moderators}} {
		if len(list.users) > MaxModerators {
			return fmt.Errorf("%d %s; the limit is %d: give the others the role in their token", len(list.users), list.name, MaxModerators)
		}
		for i, user := range list.users {
			if err := protocol.CheckUser(user); err != nil {
				return fmt.Errorf("%s: %.80q: %s", list.name, user, message(err))
			}
			if slices.Contains(list.users[:i], user) {
				return fmt.Errorf("%s: %q is listed twice", list.name, user)
			}
		}
	}
	for _, choice := range []struct {
		name, value string
		from        []string
	}{
		{"role", p.Role, []string{"member", "muted"}},
		{"filter", p.Filter, []string{"enforce", "report", "off"}},
		{"hook", p.Hook, []string{"off", "open", "closed"}},
	} {
		if choice.value != "" && !slices.Contains(choice.from, choice.value) {
			return fmt.Errorf("%s %.80q: use one of %v", choice.name, choice.value, choice.from)
		}
	}
	return nil
}
