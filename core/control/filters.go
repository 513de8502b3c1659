package control

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the filter sets. Every edge receives all of them with the control state.
const (
	// MaxFilterSets bounds the filter sets.
	MaxFilterSets = 1000
	// MaxStages bounds the stages of a set: one for all regions, and others for regions that are updated first.
	MaxStages = 16

	maxSetName = 64 // bytes
	// maxFilterBytes bounds the encoded size of all sets together. It is a quarter of what the state may have as one
	// message.
	maxFilterBytes = 1 << 20
)

// Modes of a stage.
const (
	ModeEnforce = "enforce"
	ModeReport  = "report"
)

func (c *Control) findFilter(name string) (int, bool) {
	return slices.BinarySearchFunc(c.filters, name, func(f *rpc.FilterSet, n string) int { return cmp.Compare(f.Name, n) })
}

// putFilter puts a stage into force.
func (c *Control) putFilter(actor string, in *rpc.PutFilter) *protocol.Error {
	if err := CheckFilter(in); err != nil {
		return err
	}
	if err := c.checkStage(in.Stage); err != nil {
		return err
	}

	i, exists := c.findFilter(in.Name)
	old := &rpc.FilterSet{Name: in.Name, Rooms: "*"}
	if exists {
		old = c.filters[i]
	}
	if err := checkVersion(old, in.Stage); err != nil {
		return err
	}

	next := &rpc.FilterSet{Name: in.Name, Rooms: cmp.Or(in.Rooms, old.Rooms), Stages: append(remainingStages(old.Stages, in.Stage), in.Stage)}
	totalSize := proto.Size(next)
	for _, f := range c.filters {
		if f != old {
			totalSize += proto.Size(f)
		}
	}

	switch {
	case !exists && len(c.filters) >= MaxFilterSets:
		return protocol.Errorf(protocol.Overloaded, "there are already %d filter sets, which is the limit: remove one", MaxFilterSets)
	case len(next.Stages) > MaxStages:
		return protocol.Errorf(protocol.Overloaded,
			"%s already has %d stages, which is the limit: push for all regions, which replaces them", in.Name, MaxStages)
	case totalSize > maxFilterBytes:
		return protocol.Errorf(protocol.Overloaded, "all sets with their stages would exceed the limit of %d bytes: remove one, or name fewer regions", maxFilterBytes)
	case exists && proto.Equal(old, next):
		return nil
	case exists:
		c.filters[i] = next
	default:
		c.filters = slices.Insert(c.filters, i, next)
	}

	c.addRefs(next, 1)
	if exists {
		c.addRefs(old, -1)
		c.dropUnused(old)
	}

	c.putMessage(filterKey(next.Name), next)
	c.record(actor, "put_filter", describe(next, in.Stage))
	return nil
}

// CheckFilter returns the errors of a command that do not depend on the state. So they are found before the bundle is
// uploaded.
func CheckFilter(in *rpc.PutFilter) *protocol.Error {
	s := in.GetStage()
	switch {
	case !validSetName(in.GetName()):
		return protocol.Errorf(protocol.BadArgument, `the name of a set must have 1 to %d characters, only letters, digits and "-_.", not %.80q`, maxSetName, in.GetName())
	case len(in.Rooms) > rpc.MaxPattern || !utf8.ValidString(in.Rooms):
		return protocol.Errorf(protocol.BadArgument, "the pattern of rooms must be valid UTF-8 of at most %d bytes; * matches every room", rpc.MaxPattern)
	case s == nil || s.Version == 0:
		return protocol.Errorf(protocol.BadArgument, "a stage needs a version of 1 or more")
	case s.Mode != ModeEnforce && s.Mode != ModeReport:
		return protocol.Errorf(protocol.BadArgument, "mode %.80q: use %s or %s", s.Mode, ModeEnforce, ModeReport)
	case len(s.Digest) != digestBytes:
		return protocol.Errorf(protocol.BadArgument, "a bundle's digest must be a SHA-256 of %d bytes", digestBytes)
	case len(s.Regions) > MaxRegions || tooLong(s.Regions...):
		return protocol.Errorf(protocol.BadArgument, "a stage may name at most %d regions of %d bytes each; no regions means all of them", MaxRegions, maxText)
	}
	return nil
}

func validSetName(name string) bool {
	for _, r := range []byte(name) {
		alphanumeric := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if !alphanumeric && !strings.ContainsRune("-_.", rune(r)) {
			return false
		}
	}
	return name != "" && len(name) <= maxSetName
}

// checkStage checks that a stage's bundle and regions exist. An unknown region is probably a typing error.
func (c *Control) checkStage(s *rpc.FilterStage) *protocol.Error {
	i, ok := c.findBundle(s.Digest)
	switch {
	case !ok:
		return protocol.Errorf(protocol.NotFound, "bundle %x is not stored, or has expired: push it again", s.Digest[:4])
	case !c.bundles[i].complete():
		return protocol.Errorf(protocol.BadArgument, "bundle %x: only %d of %d bytes are stored: push it again", s.Digest[:4], c.bundles[i].received, c.bundles[i].size)
	case c.bundles[i].size != s.Size:
		return protocol.Errorf(protocol.BadArgument, "bundle %x has %d bytes, not %d", s.Digest[:4], c.bundles[i].size, s.Size)
	}

	known := c.populatedRegions()
	for i, r := range s.Regions {
		switch {
		case !slices.Contains(known, r):
			return protocol.Errorf(protocol.NotFound, "unknown region %.80q; known regions: %s", r, strings.Join(known, " "))
		case slices.Contains(s.Regions[:i], r):
			return protocol.Errorf(protocol.BadArgument, "region %.80q is named twice", r)
		}
	}
	return nil
}

// checkVersion refuses an older version for a region, and two different bundles with the same version.
func checkVersion(set *rpc.FilterSet, s *rpc.FilterStage) *protocol.Error {
	for _, existing := range set.Stages {
		switch {
		case existing.Version == s.Version && !bytes.Equal(existing.Digest, s.Digest):
			return protocol.Errorf(protocol.EpochChanged, "version %d of %s exists with different content (bundle %x): push this as the next version", existing.Version, set.Name, existing.Digest[:4])
		case existing.Version > s.Version && overlap(existing.Regions, s.Regions):
			return protocol.Errorf(protocol.EpochChanged, "%s already has version %d there, which is newer than %d: to go back, push the old word lists as a new version",
				set.Name, existing.Version, s.Version)
		}
	}
	return nil
}

// overlap reports whether two stages have a region in common. A stage without regions applies to all of them.
func overlap(a, b []string) bool {
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(r string) bool { return slices.Contains(b, r) })
}

// remainingStages returns the stages that still apply to a region after stage s is added. Stages are shared with State, so a
// changed one is copied first.
func remainingStages(stages []*rpc.FilterStage, s *rpc.FilterStage) []*rpc.FilterStage {
	var out []*rpc.FilterStage
	if len(s.Regions) == 0 {
		return out
	}
	for _, existing := range stages {
		left := slices.DeleteFunc(slices.Clone(existing.Regions), func(r string) bool { return slices.Contains(s.Regions, r) })
		switch {
		case len(left) == len(existing.Regions): // the existing stage is for all regions, or shares no region with s
			out = append(out, existing)
		case len(left) > 0:
			existing = proto.CloneOf(existing)
			existing.Regions = left
			out = append(out, existing)
		}
	}
	return out
}

func (c *Control) removeFilter(actor, name string) *protocol.Error {
	i, ok := c.findFilter(name)
	if !ok {
		return protocol.Errorf(protocol.NotFound, "unknown set %.80q", name)
	}

	old := c.filters[i]
	c.filters = slices.Delete(c.filters, i, i+1)
	c.batch.Delete(filterKey(name))
	c.addRefs(old, -1)
	c.dropUnused(old)
	c.record(actor, "remove_filter", fmt.Sprintf("%s, for rooms %s", name, old.Rooms))
	return nil
}

// describe returns the text for the audit log.
func describe(f *rpc.FilterSet, s *rpc.FilterStage) string {
	where := "all regions"
	if len(s.Regions) > 0 {
		where = strings.Join(s.Regions, " ")
	}
	d := fmt.Sprintf("%s version %d (%x, %d bytes), %s in %s, for rooms %s", f.Name, s.Version, s.Digest[:4], s.Size, s.Mode, where, f.Rooms)
	if s.AcceptHits {
		d += ", a jump of the hit rate is meant"
	}
	return d
}

func filterKey(name string) []byte { return append([]byte{keyFilter}, name...) }
