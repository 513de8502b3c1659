package machine

import "encoding/binary"

// A WallClock converts between the two times of a log entry, both in Unix milliseconds:
//
//   - The log's time decides everything, such as when a mute ends. It never goes back.
//   - The leader's wall-clock time is what people see. It may go back. Entries have it from rpc.LevelDay on.
//
// The two can differ for good. If the log's time has started from a clock that was an hour ahead, it stays an hour
// ahead after that clock is corrected. After an outage that was not counted, it stays behind.
//
// The zero value takes both times to be the same, which is right for entries without a wall-clock time.
type WallClock struct {
	logAheadMS int64 // the log's time minus the wall-clock time; negative if the log is behind
}

// maxWallMS bounds a wall-clock time, in milliseconds. The machines bound their log's time in the same way.
const maxWallMS = 1 << 50

// Update records the difference between the two times of an entry. wallMS is 0 if the entry has no wall-clock time;
// then the difference stays the same.
func (c *WallClock) Update(logMS, wallMS int64) {
	if wallMS > 0 && wallMS <= maxWallMS {
		c.logAheadMS = logMS - wallMS
	}
}

// WallTimeMS returns the wall-clock time for a time of the log.
func (c WallClock) WallTimeMS(logMS int64) int64 { return max(logMS-c.logAheadMS, 0) }

// LogTimeMS returns the time that the log would have at a wall-clock time, if it had kept running. The result is never
// later than wallMS. A log may only seem to be ahead because its last leader's clock was behind, and that must not make
// anything expire early.
func (c WallClock) LogTimeMS(wallMS int64) int64 { return wallMS + min(c.logAheadMS, 0) }

// Append appends the difference between the two times to a stored clock. It appends nothing if they are the same, as
// they always are at level 1.
func (c WallClock) Append(dst []byte) []byte {
	if c.logAheadMS == 0 {
		return dst
	}
	return binary.AppendVarint(dst, c.logAheadMS)
}

// Load reads the result of Append, and reports whether that is all that b contains.
func (c *WallClock) Load(b []byte) bool {
	c.logAheadMS = 0
	if len(b) == 0 {
		return true
	}

	var n int
	c.logAheadMS, n = binary.Varint(b)
	return n == len(b)
}
