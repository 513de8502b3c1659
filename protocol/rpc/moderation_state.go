package rpc

import (
	"cmp"
	"iter"
	"slices"
)

// A ModerationState is a room's sanctions and slow mode; nil has none. It is never changed,
// so it may be shared. A search or a change costs the logarithm of the number of sanctions.
type ModerationState struct {
	tree       *sanctionTree
	count      int
	digest     uint64
	slowModeMS uint32
}

// NewModerationState builds the state from a message that lists all sanctions of a room. Of two sanctions with the same
// user and action, the first one counts.
func NewModerationState(m *Moderation) *ModerationState {
	list := m.GetSanctions()
	if !slices.IsSortedFunc(list, compareKeys) {
		list = slices.SortedStableFunc(slices.Values(list), compareKeys)
	}
	list = slices.CompactFunc(slices.Clone(list), func(a, b *Sanction) bool { return compareKeys(a, b) == 0 })

	out := &ModerationState{tree: buildTree(list), count: len(list), slowModeMS: m.GetSlowModeMs()}
	for _, s := range list {
		out.digest += s.hash()
	}
	return out
}

func (m *ModerationState) value() ModerationState {
	if m == nil {
		return ModerationState{}
	}
	return *m
}

// Len returns the number of sanctions.
func (m *ModerationState) Len() int { return m.value().count }

// SlowModeMs returns the time between two messages of a user; 0: the policy decides.
func (m *ModerationState) SlowModeMs() uint32 { return m.value().slowModeMS }

// Digest returns a checksum of the sanctions that is the same in all processes; 0 if there
// are none.
func (m *ModerationState) Digest() uint64 { return m.value().digest }

// VersionOfSanctions names a room's own sanctions and those of the patterns. Both may be nil.
func VersionOfSanctions(own *ModerationState, patterns *PatternSanctions) *SanctionsVersion {
	return &SanctionsVersion{RoomDigest: own.Digest(), PatternsVersion: patterns.GetVersion()}
}

// FindSanction returns a user's sanction with an action, or nil. It does not allocate.
func FindSanction[T string | []byte](m *ModerationState, user T, action string) *Sanction {
	for t := m.value().tree; t != nil; {
		switch s := t.sanction; {
		case s.User == string(user) && s.Action == action:
			return s
		case s.User < string(user) || s.User == string(user) && s.Action < action:
			t = t.right
		default:
			t = t.left
		}
	}
	return nil
}

// With returns m with a sanction, which replaces the user's earlier one with that action.
func (m *ModerationState) With(s *Sanction) *ModerationState {
	out := m.value()
	if old := FindSanction(m, s.GetUser(), s.GetAction()); old != nil {
		out.count = out.count - 1
		out.digest = out.digest - old.hash()
	}

	out.tree = out.tree.put(newLeaf(s))
	out.count = out.count + 1
	out.digest = out.digest + s.hash()
	return &out
}

// Without returns m without the sanction that has the user and the action of s.
func (m *ModerationState) Without(s *Sanction) *ModerationState {
	old := FindSanction(m, s.GetUser(), s.GetAction())
	if old == nil {
		return m
	}
	before, after := m.tree.split(old)
	return &ModerationState{tree: before.join(after), count: m.count - 1, digest: m.digest - old.hash(), slowModeMS: m.slowModeMS}
}

// WithSlowMode returns m with another slow mode.
func (m *ModerationState) WithSlowMode(ms uint32) *ModerationState {
	out := m.value()
	out.slowModeMS = ms
	return &out
}

// NextEnd returns the shard's time at which the next sanction ends; 0: none ends by itself.
func (m *ModerationState) NextEnd() int64 {
	if end := m.value().tree.firstEnd(); end != noEnd {
		return end
	}
	return 0
}

// Ended returns the sanctions that are over at the shard's time now, by user and action.
func (m *ModerationState) Ended(now int64) []*Sanction { return m.value().tree.appendEnded(nil, now) }

// Since yields the old and the new version of each sanction that differs from an earlier state, sorted
// by user and action. The old version is nil for a new sanction, and the new one is nil for a removed sanction.
// after is a cursor: if it is not nil, only sanctions that sort after it are yielded.
//
// If m was derived from the earlier state, the cost depends on the number of differences, not of sanctions.
func (m *ModerationState) Since(earlier *ModerationState, after *Sanction) iter.Seq2[*Sanction, *Sanction] {
	return func(yield func(prev, next *Sanction) bool) {
		diffTrees(earlier.value().tree, m.value().tree, after, yield)
	}
}

// Whole returns all sanctions and the slow mode as a message.
func (m *ModerationState) Whole() *Moderation {
	out := &Moderation{SlowModeMs: m.SlowModeMs(), Sanctions: slices.Grow([]*Sanction(nil), m.Len())}
	for _, s := range m.Since(nil, nil) {
		out.Sanctions = append(out.Sanctions, s)
	}
	return out
}

// Page returns at most limit of the changes since an earlier state. after is a cursor, as in Since,
// and last is the cursor for the next page.
func (m *ModerationState) Page(earlier *ModerationState, after *Sanction, limit int) (page *ModerationChanges, last *Sanction) {
	page = &ModerationChanges{SlowModeMs: m.SlowModeMs(), Digest: m.Digest()}
	for prev, next := range m.Since(earlier, after) {
		page.More = len(page.Given)+len(page.Ended) == limit
		if page.More {
			break
		}

		last = cmp.Or(next, prev)
		if next != nil {
			page.Given = append(page.Given, next)
		} else {
			page.Ended = append(page.Ended, &Sanction{User: prev.GetUser(), Action: prev.GetAction()})
		}
	}
	return page, last
}

// Apply returns m after a complete series of pages. It returns false if the result is not the
// sender's state, because the changes were made for another state than m.
func (m *ModerationState) Apply(pages []*ModerationChanges) (*ModerationState, bool) {
	if pages[0].GetReplace() {
		all := &Moderation{}
		for _, page := range pages {
			all.Sanctions = append(all.Sanctions, page.GetGiven()...)
		}
		m = NewModerationState(all)
	} else {
		for _, page := range pages {
			for _, s := range page.GetEnded() {
				m = m.Without(s)
			}
			for _, s := range page.GetGiven() {
				m = m.With(s)
			}
		}
	}

	last := pages[len(pages)-1]
	return m.WithSlowMode(last.GetSlowModeMs()), m.Digest() == last.GetDigest()
}

func sameSanction(a, b *Sanction) bool {
	return a == b || a != nil && b != nil && a.UntilMs == b.UntilMs && a.OverMs == b.OverMs && a.Rank == b.Rank && a.Actor == b.Actor && a.Reason == b.Reason
}

// hash is a sanction's part of a digest. Edges and core nodes compare it, so it must never
// change. It is FNV-1a with a final shift, so that sums of similar sanctions differ.
func (s *Sanction) hash() uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	for _, n := range [...]uint64{uint64(s.GetUntilMs()), uint64(s.GetOverMs()), uint64(s.GetRank())} {
		h = (h ^ n) * prime
	}
	for _, text := range [...]string{s.GetUser(), s.GetAction(), s.GetActor(), s.GetReason()} {
		for i := range len(text) {
			h = (h ^ uint64(text[i])) * prime
		}
		h = (h ^ 0xff) * prime // not a byte of UTF-8
	}
	h = (h ^ h>>32) * prime
	return h ^ h>>29
}
