package table

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/barrage-im/barrage/predictor/series"
)

// A sheet is a table that is split into cells.
type sheet struct {
	rows      [][]string
	lines     []int // line of the file at which each row begins
	separator rune  // ' ' for any white space, '{' for JSON
}

// separators are tried in this order. If two of them fit equally well, the first one is used.
var separators = []rune{'\t', ';', '|', ',', ' '}

var separatorNames = map[rune]string{'\t': "tabs", ';': "semicolons", '|': "bars", ' ': "spaces", '{': "JSON"}

// sampleRows is the number of rows that are read to detect the format.
const sampleRows = 400

// allRows is the limit with which split reads the whole text.
const allRows = -1

var errTooLong = fmt.Errorf("the table has more than %d rows: export a shorter time, or use longer steps", series.MaxSamples)

// checkLines refuses a text with too many lines that are not blank, or with one that is too long. Cells take ten
// times the memory of their text, so this comes first.
func checkLines(text []byte) error {
	number, rows := 0, 0
	for line := range bytes.Lines(text) {
		number++
		if len(line) > maxLine {
			return fmt.Errorf("line %d has more than %d MiB: export only the times and the load, one time on each line", number, maxLine>>20)
		}
		if len(bytes.TrimSpace(line)) > 0 {
			rows++
		}
		if rows > maxRows {
			return errTooLong
		}
	}
	return nil
}

// open splits a text into cells.
func open(text []byte, o Options) (*sheet, error) {
	trimmed := bytes.TrimSpace(text)
	if len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') {
		if s, err := openJSON(trimmed); s != nil || err != nil {
			return s, err
		}
	}
	if err := checkLines(text); err != nil {
		return nil, err
	}

	// A first line such as "sep=;" sets the separator for spreadsheets.
	if first, rest, ok := bytes.Cut(text, []byte("\n")); ok {
		if mark, ok := bytes.CutPrefix(bytes.TrimRight(first, "\r"), []byte("sep=")); ok && len(mark) == 1 {
			return splitAll(rest, rune(mark[0]), 1, o)
		}
	}

	best, highest := ',', 0
	for _, separator := range separators {
		s, err := split(text, separator, sampleRows, 0)
		if err != nil && separator != ',' {
			continue // the quotes do not match with this separator
		}
		if err != nil {
			return nil, err
		}
		if n := s.readableRows(); n > highest {
			best, highest = separator, n
		}
	}
	return splitAll(text, best, 0, o)
}

// splitAll reads all rows, unless the first ones show that the table has no times.
func splitAll(text []byte, separator rune, skippedLines int, o Options) (*sheet, error) {
	sample, err := split(text, separator, sampleRows, skippedLines)
	if err != nil {
		return nil, err
	}
	if _, err := sample.findTimes(o); err != nil {
		return nil, err
	}
	return split(text, separator, allRows, skippedLines)
}

// split reads up to limit rows, or all if limit is negative. skippedLines is the number of lines
// of the file that precede text.
func split(text []byte, separator rune, limit, skippedLines int) (*sheet, error) {
	s := &sheet{separator: separator}
	if separator == ' ' {
		line := skippedLines
		for each := range bytes.Lines(text) {
			line++
			if limit >= 0 && len(s.rows) == limit {
				break
			}
			if cells := strings.Fields(string(each)); len(cells) > 0 { // package csv skips empty lines too
				s.rows = append(s.rows, cells)
				s.lines = append(s.lines, line)
			}
		}
		return s, nil
	}

	in := csv.NewReader(bytes.NewReader(text))
	in.Comma = separator
	in.FieldsPerRecord = -1
	in.LazyQuotes = true
	for limit < 0 || len(s.rows) < limit {
		row, err := in.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}

		line, _ := in.FieldPos(0)
		if len(row) > maxColumns {
			return nil, fmt.Errorf("line %d has %d columns, but at most %d are supported: export only the times and the load", line+skippedLines, len(row), maxColumns)
		}
		for i, cell := range row {
			// With LazyQuotes, an unclosed quote is not an error: the following lines become part of the cell.
			if strings.Count(cell, "\n") > 20 {
				return nil, fmt.Errorf("line %d: a quote (\") is opened but not closed", line+skippedLines)
			}
			row[i] = strings.TrimFunc(cell, unicode.IsSpace)
		}
		s.rows = append(s.rows, row)
		s.lines = append(s.lines, line+skippedLines)
	}
	return s, nil
}

// sample returns the first rows, from which the format is detected.
func (s *sheet) sample() *sheet {
	return &sheet{rows: s.rows[:min(len(s.rows), sampleRows)], lines: s.lines, separator: s.separator}
}

// width returns the number of columns in which times and values are looked for.
func (s *sheet) width() (columns int) {
	for _, row := range s.sample().rows {
		columns = max(columns, len(row))
	}
	return min(columns, maxColumns)
}

// cell returns the cell of a column, or "" if the row has no such column.
func (s *sheet) cell(row, column int) string {
	if row < 0 {
		return ""
	}
	if cells := s.rows[row]; column >= 0 && column < len(cells) {
		return cells[column]
	}
	return ""
}

func (s *sheet) blank(row int) bool {
	return !slices.ContainsFunc(s.rows[row], func(cell string) bool { return cell != "" })
}

// readableRows returns the number of rows with a time, if the table also has numbers.
func (s *sheet) readableRows() (rows int) {
	// Set both options, so that detectPlan does not fail on ambiguous dates or numbers.
	for _, dates := range []string{"day-first", "month-first"} {
		if p, err := s.detectPlan(Options{Dates: dates, Decimal: "point"}); err == nil {
			rows = max(rows, p.timeRows)
		}
	}
	return rows
}

// quote returns a shortened row for a message.
func (s *sheet) quote(row int) string {
	text := []rune(strings.Join(s.rows[row], " "))
	if len(text) > maxQuoted {
		text = append(text[:maxQuoted], '…')
	}
	return fmt.Sprintf("%q", strings.TrimSpace(string(text)))
}
