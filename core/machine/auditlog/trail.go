package auditlog

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Point identifies a record. Once two copies of a cluster have diverged, they give the same index to different records.
type Point struct {
	Index  uint64
	Digest uint64
}

// PointOf returns the point of a record. Points are stored beside backups, so the digest must never change.
func PointOf(r *rpc.AuditRecord) Point {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d\n%s\n%s\n%s", r.GetTimeMs(), r.GetActor(), r.GetAction(), r.GetDetail()))
	return Point{Index: r.GetIndex(), Digest: binary.BigEndian.Uint64(sum[:])}
}

// A Trail has the points of all records that a log still keeps, sorted by index.
type Trail []Point

// End returns the newest point, or the zero point if the trail is empty.
func (t Trail) End() Point {
	if len(t) == 0 {
		return Point{}
	}
	return t[len(t)-1]
}

// Includes reports whether p may be part of this trail's past. That is assumed if the record has been evicted.
func (t Trail) Includes(p Point) bool {
	return p.Index <= t.End().Index && !t.contradicts(p)
}

// Diverges reports whether the two trails have different records at some index.
func (t Trail) Diverges(other Trail) bool { return slices.ContainsFunc(other, t.contradicts) }

func (t Trail) contradicts(p Point) bool {
	i, found := slices.BinarySearchFunc(t, p.Index, func(own Point, index uint64) int { return cmp.Compare(own.Index, index) })
	return found && t[i] != p
}
