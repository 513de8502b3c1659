package table

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
)

// A plan says how to read a table.
type plan struct {
	when    column
	value   int
	decimal notation
	first   int // first row with data
	last    int
	read    int // number of rows with a readable time
	notes   []string
	zone    *time.Location // of times that have none; nil: UTC
	noZone  bool           // whether some time has none
}

// A column with times.
type column struct {
	index  int
	joined bool // the time of day is in the next column
	order  dateOrder
	unit   *unit // unit of a number; nil: the times are written as dates
}

func (c column) time(s *sheet, row int) (time.Time, bool) {
	t, _, ok := c.zonedTime(s, row)
	return t, ok
}

// zonedTime also reports whether the time says which zone it is in. If not, it is in UTC.
func (c column) zonedTime(s *sheet, row int) (t time.Time, zoned, ok bool) {
	cell := s.cell(row, c.index)
	if c.unit != nil {
		n, _ := notationOf(cell)
		x, ok := readNumber(cell, n)
		if !ok {
			return t, false, false
		}
		t, ok = c.unit.time(x)
		return t, c.unit.each != 0, ok // a spreadsheet counts days by the wall clock
	}
	if c.joined {
		cell += " " + s.cell(row, c.index+1)
	}
	return readTime(cell, c.order)
}

// A fit says how well a column can be read as times.
type fit struct {
	column
	first, last, read int
	constant          bool
	rising            int // rows with a later time than the row before
	span              time.Duration
}

func (s *sheet) fit(c column) fit {
	f := fit{column: c, first: -1, constant: true}
	var before, earliest, latest time.Time
	for row := range s.rows {
		t, ok := c.time(s, row)
		if !ok {
			continue
		}

		if f.first < 0 || t.Before(earliest) {
			earliest = t
		}
		if t.After(latest) {
			latest = t
		}

		if f.first < 0 {
			f.first = row
		} else {
			f.constant = f.constant && t.Equal(before)
			if t.After(before) {
				f.rising++
			}
		}
		f.last = row
		before = t
		f.read++
	}
	f.span = latest.Sub(earliest)
	return f
}

// good reports whether at least 80 % of the rows between the first and the last time have
// a time. Blank rows do not count.
func (s *sheet) good(f fit) bool {
	if f.read == 0 {
		return false
	}
	rows := 0
	for row := f.first; row <= f.last; row++ {
		if !s.blank(row) {
			rows++
		}
	}
	return f.read*100 >= rows*80
}

// understand detects how to read a table.
func (s *sheet) understand(o Options) (p plan, err error) {
	width := 0
	for _, row := range s.sample().rows {
		width = max(width, len(row))
	}

	best, err := s.times(o, width)
	if err != nil {
		return p, err
	}
	if best.read == 0 {
		return p, s.noTimes(width)
	}

	p = plan{when: best.column, first: best.first, last: best.last, read: best.read}
	if err := s.order(&p, o); err != nil {
		return p, err
	}
	if err := s.values(&p, o, width); err != nil {
		return p, err
	}
	if err := s.notation(&p, o); err != nil {
		return p, err
	}
	s.describe(&p, width)
	return p, nil
}

// times chooses the column with the times. It prefers written dates to numbers. Among
// numbers it tries the units in their order, so those that give a time near the present
// come first. Among equal columns it takes the leftmost.
func (s *sheet) times(o Options, width int) (best fit, err error) {
	columns := make([]int, 0, width)
	if o.Time != "" {
		index, err := s.named("time_column", o.Time, width)
		if err != nil {
			return best, err
		}
		columns = append(columns, index)
	} else {
		for i := range width {
			columns = append(columns, i)
		}
	}

	sample := s.sample()
	// choose sets best to the first good column. One whose time never changes is the last resort.
	choose := func(make func(index int) column) bool {
		var constant fit
		for _, index := range columns {
			f := sample.fit(make(index))
			switch {
			case !sample.good(f):
			case f.constant && f.read > 1:
				if constant.read == 0 {
					constant = f
				}
			default:
				best = s.fit(f.column)
				return true
			}
		}
		if constant.read > 0 {
			best = s.fit(constant.column)
		}
		return best.read > 0
	}

	for _, order := range []dateOrder{dayFirst, monthFirst} {
		clocks := func(index int) column { return column{index: index, order: order, joined: sample.clocks(index + 1)} }
		if choose(clocks) && !best.constant {
			return best, nil
		}
	}
	if best.read > 0 {
		return best, nil
	}

	for i := range units {
		last := i == len(units)-1
		if last && len(columns) > 1 {
			columns = columns[:1]
		}
		if choose(func(index int) column { return column{index: index, unit: &units[i]} }) {
			// A load of 40,000 could also be a date of a spreadsheet, but times always
			// increase.
			if (units[i].each != 0 && !last) || best.rising*10 >= (best.read-1)*8 || o.Time != "" || last {
				return best, nil
			}
			best = fit{}
		}
	}
	return best, nil
}

// clocks reports whether a column has times of day, which belong to the dates in the column
// before it.
func (s *sheet) clocks(index int) bool {
	n, rows := 0, 0
	for row := range s.rows {
		cell := s.cell(row, index)
		if cell == "" {
			continue
		}
		rows++
		if at := strings.IndexByte(cell, ':'); at == 1 || at == 2 {
			n++
		}
	}
	return n > 1 && n*100 >= rows*80
}

// order decides whether a date means 3 April or 4 March. With the wrong order, some dates
// are invalid, and neighbouring days are months apart.
func (s *sheet) order(p *plan, o Options) error {
	if p.when.unit != nil {
		return nil
	}

	day, month := p.when, p.when
	day.order, month.order = dayFirst, monthFirst
	differs := -1
	for row := p.first; row <= p.last && differs < 0; row++ {
		asDay, dayOK := day.time(s, row)
		asMonth, monthOK := month.time(s, row)
		if dayOK != monthOK || !asDay.Equal(asMonth) {
			differs = row
		}
	}
	if differs < 0 {
		return nil // dates such as 2026-03-02, 02.03.2026 or 2 March have only one meaning
	}

	byDay, byMonth := s.fit(day), s.fit(month)
	best, name := byDay, "day"
	switch {
	case o.Dates == "day-first":
	case o.Dates == "month-first", byMonth.read > byDay.read, byMonth.read == byDay.read && byMonth.span < byDay.span/apart:
		best, name = byMonth, "month"
	case byDay.read > byMonth.read, byDay.span < byMonth.span/apart:
	default:
		a, _ := day.time(s, differs)
		b, _ := month.time(s, differs)
		return fmt.Errorf("line %d: %q may be %s or %s: use --dates day-first or --dates month-first",
			s.lines[differs], s.cell(differs, p.when.index), a.Format("2 January"), b.Format("2 January"))
	}

	p.when = best.column
	p.first = best.first
	p.last = best.last
	p.read = best.read
	p.notes = append(p.notes, "dates are "+name+" first")
	return nil
}

// apart is the factor by which the table must seem longer in the wrong order.
const apart = 3

// named returns the column with this name in one of the rows above the data, or with this
// number.
func (s *sheet) named(option, name string, width int) (int, error) {
	for _, row := range s.sample().rows {
		if i := slices.IndexFunc(row, func(cell string) bool { return strings.EqualFold(cell, name) }); i >= 0 {
			return i, nil
		}
	}
	if n, err := strconv.Atoi(name); err == nil && n >= 1 && n <= width {
		return n - 1, nil
	}
	return 0, fmt.Errorf("%s %.40q: there is no such column; give its name as it is in the table, or its number from 1 to %d", option, name, width)
}

// stacked refuses a table with several series one below the other.
func (s *sheet) stacked(p *plan, r series.Repairs) error {
	if r.Duplicate*5 < p.read {
		return nil
	}
	for index := range s.rows[p.first] {
		if index == p.when.index || index == p.value || p.when.joined && index == p.when.index+1 {
			continue
		}

		var names []string
		for row := p.first; row <= p.last; row++ {
			if cell := s.cell(row, index); cell != "" && !slices.Contains(names, cell) {
				if _, number := readNumber(cell, point); number {
					names = nil
					break
				}
				names = append(names, cell)
				if len(names) > 1000 {
					break
				}
			}
		}
		if len(names) > 1 {
			return fmt.Errorf("there are %d series one below the other, such as %.40q and %.40q: export only their sum, or one of them", len(names), names[0], names[1])
		}
	}
	return nil
}
