package machine

import "encoding/binary"

// A Day converts the times of a log to the time of day. The log's time is used for all decisions, and never goes
// back: after it has followed a clock that was ahead, it stays ahead. After an outage that was not counted, it stays
// behind. From rpc.LevelDay on, entries also have the leader's time of day, which may go back.
// For older entries, the zero Day returns the log's time.
type Day struct {
	ahead int64 // by how much the log's time is ahead of the time of day, in milliseconds
}

// maxWallMS bounds a time of day, in milliseconds. The machines bound their log's time in the same way.
const maxWallMS = 1 << 50

// Update stores the times of an entry. wallMS is 0 if the entry has no time of day; then the difference stays the
// same.
func (d *Day) Update(timeMS, wallMS int64) {
	if wallMS > 0 && wallMS <= maxWallMS {
		d.ahead = timeMS - wallMS
	}
}

// Of returns the time of day for a time of the log.
func (d Day) Of(timeMS int64) int64 { return max(timeMS-d.ahead, 0) }

// LogTime returns the time that the log would have at a time of day, if it had kept running. The result is never
// later than the time of day. A log may only seem to be ahead because its last leader's clock was behind, and that
// must not make anything expire early.
func (d Day) LogTime(wallMS int64) int64 { return wallMS + min(d.ahead, 0) }

// Append appends d to a stored clock. At level 1, it appends nothing.
func (d Day) Append(dst []byte) []byte {
	if d.ahead == 0 {
		return dst
	}
	return binary.AppendVarint(dst, d.ahead)
}

// Load reads the result of Append, up to the end of b.
func (d *Day) Load(b []byte) bool {
	d.ahead = 0
	if len(b) == 0 {
		return true
	}
	var n int
	d.ahead, n = binary.Varint(b)
	return n == len(b)
}
