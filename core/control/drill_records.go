package control

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxDrillRecords bounds the recorded drills, to at most 1.7 MB. The oldest are deleted.
const MaxDrillRecords = 50

// drillRecords are the last drills, the oldest first. Each record is shared, so it is replaced and never changed.
type drillRecords []*rpc.DrillRecord

// DrillRecords returns the last drills, the oldest first.
func DrillRecords(c *Control) []*rpc.DrillRecord { return slices.Clone(c.drills) }

// CheckDrillReport returns why a report must not enter the log, or nil.
func CheckDrillReport(level uint32, r *rpc.DrillReport) *protocol.Error {
	if err := rpc.FeatureDrillRecords.Require(level); err != nil {
		return err
	}
	if r.GetVerdict() == "" || proto.Size(r) > rpc.MaxDrillReport {
		return protocol.Errorf(protocol.BadArgument, "the report of a drill needs a verdict, and must have at most %d bytes", rpc.MaxDrillReport)
	}
	return nil
}

func drillRecordKey(id uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyDrillRecord}, id)
}

func storeDrillRecord(b machine.Batch, r *rpc.DrillRecord) {
	key := drillRecordKey(r.Drill.Id)
	b.Set(key, machine.EndValue(key, encode(machine.BeginValue(nil), r)))
}

// add gives a new drill its id, and records it.
func (l *drillRecords) add(b machine.Batch, d *rpc.Drill) {
	d.Id = 1
	if n := len(*l); n > 0 {
		d.Id += (*l)[n-1].Drill.Id
	}
	r := &rpc.DrillRecord{Drill: d}
	storeDrillRecord(b, r)
	*l = append(*l, r)
	if len(*l) > MaxDrillRecords {
		b.Delete(drillRecordKey((*l)[0].Drill.Id))
		*l = slices.Delete(*l, 0, 1)
	}
}

// edit changes a copy of a record, and reports whether the record exists.
func (l *drillRecords) edit(b machine.Batch, id uint64, change func(*rpc.DrillRecord)) bool {
	i := slices.IndexFunc(*l, func(r *rpc.DrillRecord) bool { return r.Drill.Id == id })
	if i < 0 {
		return false
	}
	r := proto.CloneOf((*l)[i])
	change(r)
	storeDrillRecord(b, r)
	(*l)[i] = r
	return true
}

// report adds a report to a drill's record. Every federation process sends one, so only the first report with test
// clients and the first one without them are kept.
func (l *drillRecords) report(b machine.Batch, level uint32, in *rpc.DrillReport) *protocol.Error {
	if err := CheckDrillReport(level, in); err != nil {
		return err
	}
	found := l.edit(b, in.Id, func(r *rpc.DrillRecord) {
		if !slices.ContainsFunc(r.Reports, func(old *rpc.DrillReport) bool { return old.TestClients == in.TestClients }) {
			r.Reports = append(r.Reports, in)
		}
	})
	if !found {
		return protocol.Errorf(protocol.NotFound, "unknown drill %d; the last %d are kept", in.Id, MaxDrillRecords)
	}
	return nil
}

func (l *drillRecords) load(key, content []byte) bool {
	r := &rpc.DrillRecord{}
	*l = append(*l, r)
	return proto.Unmarshal(content, r) == nil && r.Drill != nil && string(drillRecordKey(r.Drill.Id)) == string(key)
}
