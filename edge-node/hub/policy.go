package hub

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/filter/spam"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A PolicyTable has the operators' policies, and the effective policy for each.
type PolicyTable struct {
	policies  []*rpc.Policy
	effective []*rpc.Policy // the effective form of each policy, with defaults
	fallback  *rpc.Policy   // for rooms that no policy matches
	version   uint64
	byPattern map[string]*rpc.Policy
	spam      map[string]*spam.Rules // by pattern, of the policies that have rules
}

// NewPolicyTable fills in the defaults of all policies.
func NewPolicyTable(p *rpc.Policies) *PolicyTable {
	t := &PolicyTable{policies: p.GetPolicies(), fallback: rpc.EffectivePolicy(nil), version: p.GetVersion()}
	t.byPattern = make(map[string]*rpc.Policy)
	t.spam = make(map[string]*spam.Rules)

	for _, policy := range t.policies {
		t.effective = append(t.effective, rpc.EffectivePolicy(policy))
		t.byPattern[policy.GetPattern()] = policy
		if len(policy.GetSpam()) > 0 {
			t.spam[policy.GetPattern()] = spam.Compile(policy.GetSpam(), nil, nil, false, nil)
		}
	}
	return t
}

// Of returns the effective policy of a room. The caller must not change it.
func (t *PolicyTable) Of(room string) *rpc.Policy {
	for i, p := range t.policies {
		if protocol.MatchPattern(p.GetPattern(), room) {
			return t.effective[i]
		}
	}
	return t.fallback
}

// SetPolicies applies the operators' policies to every room. The rooms' feeds report
// policies too, but up to some seconds later, because they send them only together with
// other changes.
func (h *Hub) SetPolicies(p *rpc.Policies) {
	h.policies.Store(NewPolicyTable(p))

	rooms := h.allRooms()
	before := make(map[*Room]*rpc.Policy, len(rooms))
	for _, r := range rooms {
		r.mu.Lock()
		if r.live { // otherwise Subscribed decides
			before[r] = r.choosePolicy(nil)
			r.scheduleReactions()
		}
		r.mu.Unlock()
	}

	// The members are notified after all rooms have their new policy, because the right
	// to read a moderation feed depends on the policy of another room.
	for r, old := range before {
		r.announcePolicy(old)
		r.reportCrowded()
		if protocol.IsFeed(r.name) {
			r.refreshEverybody()
		}
	}
}

// choosePolicy chooses the room's effective policy, updates State, and returns the previous
// policy. It changes when another policy matches or when moderators set another slow mode.
// fromFeed is the policy from the feed, or nil if the feed sent none; it is used only
// until SetPolicies has been called. Caller holds mu, and calls announcePolicy after
// releasing it.
func (r *Room) choosePolicy(fromFeed *rpc.Policy) (before *rpc.Policy) {
	before = r.policy.Load()
	current := fromFeed
	if t := r.hub.policies.Load(); t != nil {
		current = t.Of(r.name)
		slow := rpc.SlowModeOf(current, r.moderation.Load().SlowModeMs(), r.settings.Load().Values().GetRaid())
		if slow != current.GetSlowModeMs() {
			current = proto.CloneOf(current)
			current.SlowModeMs = slow
		}
	}
	if current != nil {
		r.policy.Store(current)
	}

	// Every new state is pushed to all members, so keep the old one if nothing has changed.
	current = r.policy.Load()
	oldState := r.state.Load()
	settings := r.publicSettings()
	survive := survival.ForClients(r.survive)
	unchanged := oldState != nil &&
		oldState.GetSurvive() == survive &&
		oldState.GetSlowModeMs() == current.GetSlowModeMs() &&
		oldState.GetMessageBytes() == current.GetMessageBytes() &&
		proto.Equal(oldState.GetSettings(), settings)
	if !unchanged {
		r.state.Store(&wire.RoomState{Room: r.name, Survive: survive, SlowModeMs: current.GetSlowModeMs(), MessageBytes: current.GetMessageBytes(), Settings: settings})
	}
	return before
}

// announcePolicy notifies the members of the differences to the previous policy.
func (r *Room) announcePolicy(before *rpc.Policy) {
	if current := r.policy.Load(); current != before {
		r.refreshAfterPolicy(before, current)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	state := r.State()
	announced := r.announced.Swap(state)
	if announced != state {
		r.push(&wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: state}}, statePush)
	}
}
