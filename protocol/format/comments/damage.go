package comments

import "fmt"

// The work on unreadable parts of a file is counted in bytes. At these values, a reader gives up after 100,000 damaged
// entries in a row, or after 40 that each seem to run on for MaxEntry.
const (
	pieceCost     = 100 // the work for a piece, apart from what was read beyond its end
	entryCredit   = 20 * pieceCost
	maxWastedWork = 100_000 * pieceCost
)

// A damageMeter tells when a file is hopeless. Counting damaged entries would not be enough: a format may read far ahead
// before it finds that an entry never ends, and then reads the same bytes again for the next one.
type damageMeter struct {
	wastedWork int
	firstLine  uint64 // where the work began to add up
}

// addUnreadable counts a piece on a line, for which a format has read lookahead bytes beyond its end.
func (m *damageMeter) addUnreadable(line uint64, lookahead int) {
	if m.wastedWork == 0 {
		m.firstLine = line
	}
	m.wastedWork += pieceCost + lookahead
}

// addReadable counts an entry that has a position. So a long file can have any number of scattered faults.
func (m *damageMeter) addReadable() { m.wastedWork = max(m.wastedWork-entryCredit, 0) }

func (m *damageMeter) hopeless() bool { return m.wastedWork > maxWastedWork }

func (m *damageMeter) err(unit string) error {
	return fmt.Errorf("the file is too damaged to read from %s %d on: export it again, or remove that part", unit, m.firstLine)
}
