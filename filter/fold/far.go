package fold

// Few characters beyond the basic plane are in use. They are stored in pages of 256, and
// in most pages all characters are treated in the same way.
const (
	firstFar = 0x10000
	endFar   = 0x40000 // all characters with a class are below it

	pageSkip       = 0 // all are skipped: emoji and unassigned code points
	pageSelf       = 1 // all count as themselves
	firstMixedPage = 2 // this and higher values refer to a table in farPages
)

var (
	farPage  [(endFar - firstFar) >> 8]uint8 // pageSkip, pageSelf, or firstMixedPage + index into farPages
	farPages = make([][256]uint16, 0, 136)
)

// far returns the class of a rune beyond the basic plane, or 0 if the rune is skipped.
func far(r rune) uint16 {
	if uint32(r)-firstFar >= endFar-firstFar {
		return 0
	}
	switch p := farPage[(r-firstFar)>>8]; p {
	case pageSkip:
		return 0
	case pageSelf:
		return bucket(r)
	default:
		return farPages[p-firstMixedPage][r&0xFF]
	}
}

// bucket returns the class of a rune beyond the basic plane that counts as itself. There
// are more such runes than buckets, so unrelated runes share a class.
func bucket(r rune) uint16 { return firstBucket + uint16(r%buckets) }

// setFar sets the class of a rune while the tables are loaded.
func setFar(r rune, class uint16) {
	p := &farPage[(r-firstFar)>>8]
	// A page whose characters were all treated alike now needs a table of its own.
	if *p < firstMixedPage {
		var page [256]uint16
		if *p == pageSelf {
			for i := range page {
				page[i] = bucket(r&^0xFF + rune(i))
			}
		}
		farPages = append(farPages, page)
		*p = uint8(firstMixedPage + len(farPages) - 1)
	}
	farPages[*p-firstMixedPage][r&0xFF] = class
}
