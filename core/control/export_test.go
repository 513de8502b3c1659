package control

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// AppendEntry encodes commands as one log entry. timeMS is the shard's time. An error means that a command cannot be
// encoded.
func AppendEntry(dst []byte, timeMS int64, commands ...*rpc.ControlCommand) ([]byte, error) {
	start := len(dst)
	out, err := proto.MarshalOptions{}.MarshalAppend(machine.BeginEntry(dst), &rpc.ControlEntry{TimeMs: timeMS, Commands: commands})
	if err != nil {
		return dst, fmt.Errorf("encode control entry: %w", err)
	}
	return machine.EndEntry(out, start), nil
}

// SetMaxAudit sets the limit of the audit log for tests.
func (c *Control) SetMaxAudit(n int) { c.maxAudit = n }

// SetChunk sets the size of chunks, so that tests can use small bundles.
func (c *Control) SetChunk(n uint32) { c.chunkSize = n }

// Unexported limits, for tests.
const (
	MaxUploads    = maxUploads
	UploadTTL     = uploadTTL
	MaxReports    = maxReports
	MaxProblem    = maxProblem
	MaxEdgeReport = maxEdgeReport
	MaxAllReports = maxAllReports
)

// ReportsSize returns the size of reports in the limits.
func ReportsSize(reports []*rpc.FilterReport) int { return reportsSize(reports) }

// CheckStore verifies that r has exactly the chunks of the bundles, and the disconnects.
func (c *Control) CheckStore(r machine.Reader) error {
	have := map[string]uint32{}
	err := r.Scan([]byte{keyChunk}, []byte{keyChunk + 1}, false, func(key, value []byte) bool {
		content, err := machine.OpenValue(key, value)
		digest := string(key[1 : 1+digestBytes])
		if err != nil || !bytes.Equal(key, chunkKey([]byte(digest), have[digest])) {
			have["?"]++
		}
		have[digest] += uint32(len(content))
		return true
	})
	if err != nil {
		return err
	}
	for _, b := range c.bundles {
		if have[string(b.digest)] != b.received {
			return fmt.Errorf("bundle %x: %d bytes in the store, %d received", b.digest, have[string(b.digest)], b.received)
		}
		delete(have, string(b.digest))
	}
	if len(have) > 0 {
		return fmt.Errorf("chunks of %d unknown bundles", len(have))
	}
	stored := 0
	err = r.Scan([]byte{keyUser, 0}, []byte{keyUser + 1}, false, func([]byte, []byte) bool { stored++; return true })
	if err == nil && stored != len(c.disconnects.list) {
		err = fmt.Errorf("%d disconnects are stored, want %d", stored, len(c.disconnects.list))
	}
	return err
}

// Check verifies the invariants of the state.
func (c *Control) Check() error {
	for i, n := range c.nodes {
		if i > 0 && c.nodes[i-1].Id >= n.Id || n.Removed && n.Voter {
			return fmt.Errorf("node %v", n)
		}
	}
	for i, e := range c.edges {
		if i > 0 && c.edges[i-1].Incarnation >= e.Incarnation || e.until < c.nextExpiry || e.until < c.time {
			return fmt.Errorf("edge %v until %d at %d", e.Edge, e.until, c.time)
		}
	}
	for i, r := range c.regions {
		if i > 0 && c.regions[i-1].Name >= r.Name || checkRegion(r) != nil || r.SinceMs > c.time ||
			r.State == rpc.RegionActive && len(r.Endpoints) == 0 && r.Reason == "" && !r.RebalancingPaused {
			return fmt.Errorf("region %v at %d", r, c.time)
		}
	}
	if len(c.regions) > MaxRegions {
		return fmt.Errorf("%d regions", len(c.regions))
	}
	if err := c.checkFilters(); err != nil {
		return err
	}
	if err := c.checkDisconnects(); err != nil {
		return err
	}
	if n := c.audit.LargestPool(); n > c.maxAudit {
		return fmt.Errorf("%d audit records in one pool", n)
	}
	if len(c.state.Nodes) != len(c.nodes) || len(c.state.Edges) != len(c.edges) || len(c.state.Filters) != len(c.filters) ||
		len(c.state.Regions) != len(c.regions) || c.state.Version != c.version {
		return fmt.Errorf("the snapshot does not match the state")
	}
	return nil
}

func (c *Control) checkDisconnects() error {
	d, revoked := &c.disconnects, 0
	for i, e := range d.list {
		if i > 0 && d.list[i-1].Version >= e.Version || e.Version > d.lastVersion || d.byUser[e.User] != e || e.UntilMs < c.time || e.UntilMs < c.nextExpiry {
			return fmt.Errorf("disconnect %v at %d", e, c.time)
		}
		if e.BeforeMs != 0 {
			revoked++
		}
	}
	if len(d.byUser) != len(d.list) || revoked != d.revoked {
		return fmt.Errorf("%d disconnects of %d users, %d revoked, counted as %d", len(d.list), len(d.byUser), revoked, d.revoked)
	}
	return nil
}

func (c *Control) checkFilters() error {
	refs, uploads, reports := map[string]int{}, 0, 0
	for i, f := range c.filters {
		if i > 0 && c.filters[i-1].Name >= f.Name || len(f.Stages) == 0 || len(f.Stages) > MaxStages {
			return fmt.Errorf("set %v", f)
		}
		named := map[string]bool{}
		for j, s := range f.Stages {
			refs[string(s.Digest)]++
			if len(s.Regions) == 0 && j > 0 {
				return fmt.Errorf("a stage for all regions is not the first: %v", f)
			}
			for _, r := range s.Regions {
				if named[r] || s.Version < f.Stages[0].Version && len(f.Stages[0].Regions) == 0 {
					return fmt.Errorf("region %s in %v", r, f)
				}
				named[r] = true
			}
		}
	}
	for i, b := range c.bundles {
		switch {
		case i > 0 && bytes.Compare(c.bundles[i-1].digest, b.digest) >= 0, b.refs != refs[string(b.digest)], b.refs > 0 && !b.complete(),
			b.refs == 0 && (b.until() < c.time || b.until() < c.nextExpiry):
			return fmt.Errorf("bundle %+v with %d references at %d", b, refs[string(b.digest)], c.time)
		case b.refs == 0:
			uploads++
		}
		delete(refs, string(b.digest))
	}
	for _, e := range c.edges {
		reports += reportsSize(e.Filters)
	}
	if len(refs) > 0 || uploads > maxUploads || reports != c.reportBytes || reports > maxAllReports {
		return fmt.Errorf("%d bundles are missing, %d uploads, %d bytes of reports, counted as %d", len(refs), uploads, reports, c.reportBytes)
	}
	return nil
}
