package control

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The key space; every value has a checksum (machine.EndValue).
//
//	m              clock and version
//	i              rpc.Init, with the placements as they are now
//	p              rpc.Policies
//	h version      rpc.PolicyVersion; big endian
//	o              rpc.Routes
//	y              rpc.Layout
//	M              rpc.Machines
//	n id           rpc.Node
//	e incarnation  end of the lease (uvarint), rpc.Edge
//	a index        rpc.AuditRecord; big endian, so that the records are in order
//	r name         rpc.Region
//	d              rpc.Drill
//	D id           rpc.DrillRecord; big endian
//	level…         the level, if it is above 1 (uvarint); see levelKey
//	f name         rpc.FilterSet
//	w              rpc.Webhooks
//	u              the version of the newest rpc.Disconnect (uvarint)
//	u user         rpc.Disconnect
//	s              rpc.PatternSanctions
//	v name         rpc.Announcement
//	k              the times of the last backups, of everything and of the settings (8 bytes each)
//	x number       rpc.Erasure; big endian
//	X number       rpc.RoomDeletion; big endian
//	zc number      the same for a clearing
//	zw             rpc.Webhooks, with the names and key numbers of removed ones
//	b digest       a bundle: its size, received bytes, time of the last chunk (uvarints)
//	c digest offset a bundle's chunk; big endian, so that the chunks are in order. Load
//	               does not read them
//
// Release 0.4.0 reads the keys in order, and calls unknown ones corrupt. So new keys must sort after levelKey: begin
// them with z and a letter. The records before it may only gain protobuf fields.
const (
	keyMeta     = 'm'
	keyInit     = 'i'
	keyPolicies = 'p'
	keyNode     = 'n'
	keyEdge     = 'e'
	keyAudit    = 'a'
	keyRegion   = 'r'
	keyDrill    = 'd'
	keyFilter   = 'f'
	keyWebhooks = 'w'
	keyUser     = 'u'
	keyBundle   = 'b'
	keyChunk    = 'c'
	keySanction = 's'

	keyPolicyVersion = 'h'
	keyDrillRecord   = 'D'
	keyMachines      = 'M'

	keyAnnouncement = 'v'
	keyBackups      = 'k'
	keyErasure      = 'x'
	keyDeletion     = 'X'
	keyRoutes       = 'o'
	keyLayout       = 'y'

	keyLater = 'z' // a second letter says what it is
)

func edgeKey(incarnation uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyEdge}, incarnation)
}

func auditKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyAudit}, index) }

func (c *Control) put(key, content []byte) {
	c.batch.Set(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
}

// putMessage stores a message that was decoded from the log, so encoding it cannot fail. The messages have no maps,
// so the encoding is the same on every node.
func (c *Control) putMessage(key []byte, m proto.Message) { c.put(key, encode(nil, m)) }

func encode(dst []byte, m proto.Message) []byte {
	out, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
	if err != nil {
		panic("control: cannot encode a decoded message: " + err.Error())
	}
	return out
}

func (c *Control) storeEdge(e *edge) {
	c.put(edgeKey(e.Incarnation), encode(binary.AppendUvarint(nil, uint64(e.until)), e.Edge))
}

// Load replaces the state with the content of r. The error is r's own, machine.ErrNewer or machine.ErrCorrupt.
func (c *Control) Load(r machine.Reader) error {
	c.reset()
	if err := c.readLevel(r); err != nil {
		return fmt.Errorf("load control: %w", err)
	}

	var recordErr error
	visit := func(key, value []byte) bool {
		var content []byte
		content, recordErr = machine.OpenValue(key, value)
		if recordErr == nil {
			recordErr = c.loadKV(key, content)
		}
		return recordErr == nil
	}

	// The two scans leave out the chunks of bundles, which stay on disk.
	err := r.Scan([]byte{0}, []byte{keyChunk}, false, visit)
	if err == nil && recordErr == nil {
		err = r.Scan([]byte{keyChunk + 1}, []byte{0xff}, false, visit)
	}
	if err == nil {
		err = recordErr
	}
	if err == nil {
		err = c.loaded()
	}
	if err != nil {
		return fmt.Errorf("load control: %w", err)
	}

	c.build()
	return nil
}

func (c *Control) loadKV(key, content []byte) error {
	if string(key) == levelKey {
		return c.loadLevel(content)
	}
	if !c.load(key, content) {
		return fmt.Errorf("stored record %q: %w", key, machine.ErrCorrupt)
	}
	return nil
}

// loaded calculates the values that are not stored, and checks that the bundles of all sets exist.
func (c *Control) loaded() error {
	for _, e := range c.edges {
		c.nextExpiry = min(c.nextExpiry, e.until)
		c.reportBytes += reportsSize(e.Filters)
	}
	c.disconnectsLoaded()
	for _, s := range c.sanctions.GetSanctions() {
		c.scheduleExpiry(s)
	}

	for _, f := range c.filters {
		for _, s := range f.Stages {
			if i, ok := c.findBundle(s.Digest); !ok || !c.bundles[i].complete() {
				return fmt.Errorf("set %s uses bundle %x, which is missing: %w", f.Name, s.Digest, machine.ErrCorrupt)
			}
		}
		c.addRefs(f, 1)
	}

	for _, b := range c.bundles {
		if b.refs == 0 {
			c.nextExpiry = min(c.nextExpiry, b.until())
		}
	}
	return nil
}

// storeMeta stores the time and the version of the state.
func (c *Control) storeMeta() {
	content := binary.AppendUvarint(nil, uint64(c.time))
	content = binary.AppendUvarint(content, c.version)
	c.put([]byte{keyMeta}, c.wallClock.Append(content))
}

// load reads one record. The records arrive sorted by key.
func (c *Control) load(key, content []byte) bool {
	switch key[0] {
	case keyMeta:
		at, n := binary.Uvarint(content)
		if n <= 0 {
			return false
		}
		c.time = int64(at)
		content = content[n:]
		c.version, n = binary.Uvarint(content)
		return n > 0 && c.wallClock.Load(content[n:])
	case keyInit:
		c.init = &rpc.Init{}
		return proto.Unmarshal(content, c.init) == nil
	case keyPolicies:
		return proto.Unmarshal(content, c.policies) == nil
	case keyPolicyVersion:
		return c.policyVersions.load(key, content)
	case keyRoutes:
		c.routes = &rpc.Routes{}
		return proto.Unmarshal(content, c.routes) == nil
	case keyLayout:
		c.layout = &rpc.Layout{}
		return proto.Unmarshal(content, c.layout) == nil
	case keyNode:
		n := &rpc.Node{}
		c.nodes = append(c.nodes, n)
		return proto.Unmarshal(content, n) == nil && n.Id == string(key[1:])
	case keyEdge:
		until, n := binary.Uvarint(content)
		if n <= 0 {
			return false
		}
		e := &edge{Edge: &rpc.Edge{}, until: int64(until)}
		c.edges = append(c.edges, e)
		return proto.Unmarshal(content[n:], e.Edge) == nil && string(edgeKey(e.Incarnation)) == string(key)
	case keyRegion:
		r := &rpc.Region{}
		c.regions = append(c.regions, r)
		return proto.Unmarshal(content, r) == nil && r.Name == string(key[1:])
	case keyDrill:
		c.drill = &rpc.Drill{}
		return proto.Unmarshal(content, c.drill) == nil
	case keyMachines:
		return machines{c}.load(content)
	case keyDrillRecord:
		return c.drills.load(key, content)
	case keyFilter:
		f := &rpc.FilterSet{}
		c.filters = append(c.filters, f)
		return proto.Unmarshal(content, f) == nil && f.Name == string(key[1:])
	case keyWebhooks:
		return proto.Unmarshal(content, c.hooks) == nil
	case keyUser:
		return c.loadDisconnect(key, content)
	case keySanction:
		c.sanctions = &rpc.PatternSanctions{}
		return proto.Unmarshal(content, c.sanctions) == nil
	case keyAnnouncement:
		return c.loadAnnouncement(key, content)
	case keyBackups:
		return c.loadBackups(content)
	case keyErasure:
		return c.loadErasure(key)
	case keyDeletion, keyLater:
		if string(key) == retiredKeysKey {
			return c.retiredKeys.load(content)
		}
		return c.deletions.load(key)
	case keyBundle:
		return c.loadBundle(key, content)
	case keyAudit:
		a := &rpc.AuditRecord{}
		if proto.Unmarshal(content, a) != nil || string(auditKey(a.Index)) != string(key) {
			return false
		}
		return c.audit.Load(a)
	}
	return false
}
