package table

import (
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// dateOrder is the meaning of 03/04/2026. Dates with dots always have the day first.
type dateOrder uint8

const (
	dayFirst dateOrder = iota
	monthFirst
)

// zones has the abbreviations of RFC 5322, and those of Europe and Japan. Other
// abbreviations have different meanings in different countries.
var zones = map[string]int{ // minutes
	"z": 0, "utc": 0, "gmt": 0, "ut": 0, "wet": 0, "west": 60, "cet": 60, "cest": 120, "eet": 120, "eest": 180, "jst": 540,
	"est": -300, "edt": -240, "cst": -360, "cdt": -300, "mst": -420, "mdt": -360, "pst": -480, "pdt": -420,
}

// A cursor reads a text from left to right. The parsers below use rest[0] >= 'A' as a rough test for a letter.
type cursor struct{ rest string }

func (c *cursor) skip(chars string) bool {
	before := len(c.rest)
	c.rest = strings.TrimLeft(c.rest, chars)
	return len(c.rest) < before
}

// takeOneOf consumes one of some characters. It returns 0 if the next character is not one of
// them.
func (c *cursor) takeOneOf(chars string) rune {
	r, n := utf8.DecodeRuneInString(c.rest)
	if n == 0 || !strings.ContainsRune(chars, r) {
		return 0
	}
	c.rest = c.rest[n:]
	return r
}

// digits consumes a number and returns how many digits it has: 0 if there is none.
func (c *cursor) digits() (value, width int) {
	for width < len(c.rest) && c.rest[width] >= '0' && c.rest[width] <= '9' {
		width++
	}
	if width == 0 || width > 18 {
		return 0, 0
	}
	value, _ = strconv.Atoi(c.rest[:width]) // at most 18 digits
	c.rest = c.rest[width:]
	return value, width
}

func (c *cursor) word() string {
	end := strings.IndexFunc(c.rest, func(r rune) bool { return !unicode.IsLetter(r) })
	if end < 0 {
		end = len(c.rest)
	}
	word := c.rest[:end]
	c.rest = c.rest[end:]
	return strings.ToLower(word)
}

// month returns the number of an English month, from at least its first three letters.
func month(word string) int {
	if len(word) >= 3 {
		for m := time.January; m <= time.December; m++ {
			// The names are compared without a final "t", as in "sept".
			if strings.HasPrefix(strings.ToLower(m.String()), strings.TrimSuffix(word, "t")) {
				return int(m)
			}
		}
	}
	return 0
}

func weekday(word string) bool {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if len(word) >= 3 && strings.HasPrefix(strings.ToLower(d.String()), word) {
			return true
		}
	}
	return false
}

// A moment has the parts of a time as they are written.
type moment struct {
	year, month, day     int
	hour, minute, second int
	nanosecond, offset   int // offset in minutes
	zoned                bool
}

// readTime reads a date, and optionally a time of day and a zone. Without a zone, the
// time is in UTC.
func readTime(text string, order dateOrder) (t time.Time, zoned, ok bool) {
	c := cursor{strings.TrimFunc(text, unicode.IsSpace)}
	if c.rest == "" || c.rest[0] < '0' && c.rest[0] != '(' {
		return t, false, false
	}

	var m moment
	if !m.date(&c, order) {
		return t, false, false
	}
	if c.rest != "" && !m.clock(&c) {
		return t, false, false
	}

	if m.month < 1 || m.month > 12 || m.day < 1 || m.day > 31 || m.hour > 24 || m.minute > 59 || m.second > 60 {
		return t, false, false
	}
	t = time.Date(m.year, time.Month(m.month), m.day, m.hour, m.minute, m.second, m.nanosecond, time.UTC)
	if m.day > 28 && time.Date(m.year, time.Month(m.month), m.day, 0, 0, 0, 0, time.UTC).Day() != m.day {
		return t, false, false // the 30th of February
	}
	return t.Add(-time.Duration(m.offset) * time.Minute), m.zoned, true
}

// date reads a date such as "Mon, 2 Mar 2026", "2026-03-02" or "02/03/26".
func (m *moment) date(c *cursor, order dateOrder) bool {
	if c.rest[0] >= 'A' {
		word := c.word()
		if weekday(word) { // Mon, 2 Mar 2026
			c.skip(",. ")
			if c.rest == "" {
				return false
			}
			if c.rest[0] >= 'A' {
				word = c.word()
			} else {
				word = ""
			}
		}

		if word != "" { // March 2, 2026
			m.month = month(word)
			c.skip(". ")
			m.day, _ = c.digits()
			if m.month == 0 || m.day == 0 {
				return false
			}
			c.skip(", ")
			// A time of day instead of the year means a form such as "Mon Mar  2 14:00:00 UTC 2026".
			if at := strings.IndexByte(c.rest, ':'); at == 1 || at == 2 {
				return m.unixDate(c)
			}
			var width int
			m.year, width = c.digits()
			return width == 4
		}
	}

	first, width := c.digits()
	switch width {
	case 14, 12, 8: // 20260302140000
		clock := ""
		if width > 8 {
			clock = strconv.Itoa(first)[8:]
			first, _ = strconv.Atoi(strconv.Itoa(first)[:8])
		}
		m.year = first / 10000
		m.month = first / 100 % 100
		m.day = first % 100
		if clock != "" {
			m.hour, _ = strconv.Atoi(clock[:2])
			m.minute, _ = strconv.Atoi(clock[2:4])
			m.second, _ = strconv.Atoi("0" + clock[4:])
		}
		return m.year >= 1900 && m.year <= 2200
	case 4: // 2026-03-02
		m.year = first
		if c.takeOneOf("-/._年 ") == 0 || !m.readMonth(c) || c.takeOneOf("-/._月 ") == 0 {
			return false
		}
		m.day, width = c.digits()
		c.takeOneOf("日")
		return width == 1 || width == 2
	case 1, 2: // 02/03/26, which is read below
	default:
		return false
	}

	// The year is last. Assume that the day is first, and swap it with the month if necessary.
	separator := c.takeOneOf("-/. ")
	if separator == 0 {
		return false
	}
	m.day = first
	if c.rest != "" && c.rest[0] >= 'A' { // 2-Mar-2026
		if !m.readMonth(c) {
			return false
		}
		c.skip("-/., ")
	} else {
		m.month, width = c.digits()
		if width == 0 || width > 2 || c.takeOneOf("-/.") != separator {
			return false
		}
		if order == monthFirst && separator != '.' {
			m.month, m.day = m.day, m.month
		}
	}

	m.year, width = c.digits()
	if width == 2 {
		m.year += 2000
	}
	return width == 2 || width == 4
}

func (m *moment) readMonth(c *cursor) bool {
	if c.rest != "" && c.rest[0] >= 'A' && c.rest[0] <= 'z' {
		m.month = month(c.word())
		return m.month > 0
	}
	var width int
	m.month, width = c.digits()
	return width == 1 || width == 2
}

// unixDate reads the year from the end of a text such as "14:00:00 UTC 2026", which the date command prints
// after the day. It leaves the time of day and the zone in c, after a space that clock needs as a separator.
func (m *moment) unixDate(c *cursor) bool {
	clock, last, ok := strings.CutLast(c.rest, " ")
	if !ok {
		return false
	}
	year := cursor{last}
	var width int
	m.year, width = year.digits()
	c.rest = " " + strings.TrimSpace(clock)
	return width == 4 && year.rest == ""
}

// clock reads the time of day and the zone after a date.
func (m *moment) clock(c *cursor) bool {
	// Without a separator after the date, only a zone can follow, as in "2026-03-02Z".
	if !c.skip(" \u00a0\u202f,_") && c.takeOneOf("Tt-") == 0 && c.rest[0] != '[' {
		return m.zone(c)
	}
	if c.rest == "" {
		return true
	}

	if c.rest[0] >= '0' && c.rest[0] <= '9' {
		var width int
		m.hour, width = c.digits()
		if width == 4 || width == 6 { // T1400
			if width == 6 {
				m.second, m.hour = m.hour%100, m.hour/100
			}
			m.minute, m.hour = m.hour%100, m.hour/100
		} else if width > 2 || !m.minutes(c) {
			return false
		}
	}
	return m.zone(c)
}

// minutes reads the rest of the time of day after the hour: 14:05:06.789, 2:05 PM, 2 PM.
func (m *moment) minutes(c *cursor) bool {
	hasMinutes := false
	if c.takeOneOf(":h.時时") != 0 {
		var width int
		m.minute, width = c.digits()
		if width != 2 {
			return false
		}
		hasMinutes = true
		c.takeOneOf("分")

		seconds := c.takeOneOf(":.") != 0
		if seconds {
			m.second, width = c.digits()
			if width != 2 {
				return false
			}
		}

		if seconds && c.takeOneOf(".,") != 0 {
			// Scale the fraction of a second to nine digits.
			part, width := c.digits()
			for ; width < 9; width++ {
				part *= 10
			}
			for ; width > 9; width-- {
				part /= 10
			}
			m.nanosecond = part
		}
	}

	// An hour without minutes is valid only with AM or PM.
	after := *c
	after.skip(" \u00a0\u202f")
	half := strings.ToLower(strings.ReplaceAll(after.rest, ".", ""))
	for i, name := range []string{"am", "pm"} {
		if strings.HasPrefix(half, name) && (len(half) == 2 || half[2] == ' ') {
			if m.hour < 1 || m.hour > 12 {
				return false
			}
			m.hour = m.hour%12 + 12*i
			c.rest = half[2:]
			return true
		}
	}
	return hasMinutes
}

// zone reads the rest of a time, such as "Z", "CET", "+01:00" or "GMT-0500". It may be empty.
func (m *moment) zone(c *cursor) bool {
	c.skip(" \u00a0")
	if c.rest != "" && c.rest[0] >= 'A' && c.rest[0] != '[' {
		offset, known := zones[c.word()]
		if !known {
			return false
		}
		m.offset = offset
		m.zoned = true
	}

	if sign := c.takeOneOf("+-\u2212"); sign != 0 {
		hours, width := c.digits()
		minutes := 0
		switch width {
		case 1, 2:
			if c.takeOneOf(":") != 0 {
				minutes, _ = c.digits()
			}
		case 4:
			hours, minutes = hours/100, hours%100
		default:
			return false
		}

		if hours > 14 || minutes > 59 {
			return false
		}
		m.offset = hours*60 + minutes
		m.zoned = true
		if sign != '+' {
			m.offset = -m.offset
		}
	}

	if strings.HasPrefix(c.rest, "[") && strings.HasSuffix(c.rest, "]") { // Java adds [Europe/Berlin]
		c.rest = ""
	}
	return strings.TrimSpace(c.rest) == ""
}

// A unit is the unit of a time that is written as a number.
type unit struct {
	name      string
	from, to  float64       // the years 1989 to 2103, so that the ranges of the units do not overlap
	each      time.Duration // 0: days since 1899-12-30, as in spreadsheets
	perSecond float64
}

var units = []unit{
	{"seconds since 1970", 6e8, 4.2e9, time.Second, 1},
	{"milliseconds since 1970", 6e11, 4.2e12, time.Millisecond, 1e3},
	{"microseconds since 1970", 6e14, 4.2e15, time.Microsecond, 1e6},
	{"nanoseconds since 1970", 6e17, 4.2e18, time.Nanosecond, 1e9},
	{"days as spreadsheets count them", 32500, 74300, 0, 0},
	// Used only if no other unit fits: old or generated files.
	{"seconds since 1970", -62135596800, 253402300799, time.Second, 1},
}

var spreadsheetEpoch = time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)

func (u unit) time(x float64) (time.Time, bool) {
	if !(x >= u.from && x <= u.to) {
		return time.Time{}, false
	}
	if u.each == 0 { // the precision of these numbers is a tenth of a millisecond
		return spreadsheetEpoch.Add(time.Duration(x * 24 * float64(time.Hour)).Round(10 * time.Millisecond)), true
	}
	whole := int64(x / u.perSecond)
	return time.Unix(whole, int64((x-float64(whole)*u.perSecond)*float64(u.each))).UTC(), true
}
