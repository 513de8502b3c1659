package table

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
)

// openJSON reads the JSON of monitoring systems: pairs of a time and a value (Prometheus,
// Grafana), a list of times beside a list of values (VictoriaMetrics), or objects with a
// member for each column (clouds, databases). It returns nil if the text is not JSON.
func openJSON(text []byte) (*sheet, error) {
	if exceedsElements(text, maxRows) {
		return nil, errTooLong
	}

	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber() // a time in nanoseconds has more digits than a float64
	var tables []*sheet
	for len(tables) < maxSeries {
		var value any
		err := in.Decode(&value)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			if len(tables) == 0 {
				return nil, nil
			}
			return nil, fmt.Errorf("the JSON is not complete or not valid: %w", err)
		}
		tables = findTables(value, tables, 0)
	}

	count := strconv.Itoa(len(tables))
	switch len(tables) {
	case maxSeries:
		count = "at least " + count
	case 0:
		return nil, errors.New("the JSON has no list of times and values")
	case 1:
		return tables[0], nil
	}
	return nil, fmt.Errorf("the JSON has %s series: export only their sum, such as sum(…), or one of them", count)
}

// exceedsElements reports whether a list in a JSON text has more than limit elements, or more than
// limit values follow each other. It does not decode them.
func exceedsElements(text []byte, limit int) bool {
	var counts [maxDepth + 2]int // commas in the open list or object at each depth; counts[0] counts top-level values
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '[' || c == '{':
			depth++
			if depth < len(counts) {
				counts[depth] = 0
			}
		case c == ']' || c == '}':
			depth = max(depth-1, 0)
			if depth == 0 {
				counts[0]++
			}
		case c == ',' && depth > 0 && depth < len(counts):
			counts[depth]++
		}
		if counts[min(depth, len(counts)-1)] > limit {
			return true
		}
	}
	return false
}

// maxDepth is the maximum depth of nested values. No known export nests its series as
// deeply.
const maxDepth = 12

// maxSeries is the number of series at which the search ends. Two are already too many; the rest is for the message.
const maxSeries = 100

// findTables collects the tables inside a value.
func findTables(value any, tables []*sheet, depth int) []*sheet {
	if depth > maxDepth || len(tables) == maxSeries {
		return tables
	}
	switch v := value.(type) {
	case []any:
		if s := fromList(v); s != nil {
			return append(tables, s)
		}
		for _, item := range v {
			tables = findTables(item, tables, depth+1)
		}
	case map[string]any:
		if s := fromColumns(v); s != nil {
			return append(tables, s)
		}
		for _, name := range slices.Sorted(maps.Keys(v)) {
			tables = findTables(v[name], tables, depth+1)
		}
	}
	return tables
}

// fromList reads a list of pairs, or of objects with simple members.
// Examples are [[1772460000, "17"], …] and [{"time": 1772460000, "value": 17}, …].
// It returns nil if the list is not a table with times.
func fromList(list []any) *sheet {
	if len(list) < 2 {
		return nil
	}

	s := &sheet{separator: '{'} // this separator marks a sheet as JSON
	names := map[string]int{}
	for i, item := range list {
		var row []string
		switch e := item.(type) {
		case []any:
			for _, cell := range e {
				text, simple := scalarText(cell)
				if !simple {
					return nil
				}
				row = append(row, text)
			}
		case map[string]any:
			// The names of the first object's members become the header row.
			if i == 0 {
				var header []string
				for _, name := range slices.Sorted(maps.Keys(e)) {
					if _, simple := scalarText(e[name]); simple {
						names[name] = len(header)
						header = append(header, name)
					}
				}
				s.rows = append(s.rows, header)
				s.lines = append(s.lines, 0)
			}
			row = make([]string, len(names))
			for name, cell := range e {
				if at, known := names[name]; known {
					row[at], _ = scalarText(cell)
				}
			}
		default:
			return nil
		}

		if len(row) < 2 {
			return nil
		}
		s.rows = append(s.rows, row)
		s.lines = append(s.lines, i+1)
	}

	if s.sample().readableRows() > 0 {
		return s
	}
	return nil
}

// fromColumns reads an object with a list of times and a list of values.
// An example is {"timestamps": [1772460000, 1772460060], "values": [17, 18]}.
func fromColumns(object map[string]any) *sheet {
	var names []string
	length := -1
	for _, name := range slices.Sorted(maps.Keys(object)) {
		list, ok := object[name].([]any)
		if !ok || len(list) < 2 {
			continue
		}
		if _, simple := scalarText(list[0]); !simple {
			continue
		}
		if length < 0 {
			length = len(list)
		}
		if len(list) == length {
			names = append(names, name)
		}
	}
	if len(names) < 2 {
		return nil
	}

	s := &sheet{separator: '{', rows: [][]string{names}, lines: []int{0}}
	for i := range length {
		row := make([]string, len(names))
		for at, name := range names {
			if list, ok := object[name].([]any); ok && i < len(list) {
				row[at], _ = scalarText(list[i])
			}
		}
		s.rows = append(s.rows, row)
		s.lines = append(s.lines, i+1)
	}

	if s.sample().readableRows() > 0 {
		return s
	}
	return nil
}

// scalarText returns a simple value as text.
func scalarText(value any) (text string, simple bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case nil:
		return "", true
	case bool:
		return fmt.Sprint(v), true
	}
	return "", false
}
