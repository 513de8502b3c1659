package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// figures is a table with a row for each figure, and a column for each system or variant.
type figures struct {
	heads []string
	rows  []figureRow
}

type figureRow struct {
	name  string
	cells map[int]string // by column
}

// column begins the next column.
func (f *figures) column(head string) { f.heads = append(f.heads, head) }

// annotate adds text to the head of the current column.
func (f *figures) annotate(text string) {
	head := &f.heads[len(f.heads)-1]
	*head = strings.TrimSpace(*head + " " + text)
}

// add sets a figure in the current column. The result of a division by zero is left out.
func (f *figures) add(name string, value float64, digits int) {
	if !math.IsNaN(value) && !math.IsInf(value, 0) {
		f.text(name, number(value, digits))
	}
}

func (f *figures) count(name string, n int64) { f.add(name, float64(n), 0) }

func (f *figures) text(name, value string) {
	i := slices.IndexFunc(f.rows, func(r figureRow) bool { return r.name == name })
	if i < 0 {
		i = len(f.rows)
		f.rows = append(f.rows, figureRow{name, map[int]string{}})
	}
	f.rows[i].cells[len(f.heads)-1] = value
}

// cpus shows whether the server or the generator was the bottleneck.
func (f *figures) cpus(prefix string, p period) {
	f.text(prefix+"CPUs of the server; of the generator", fmt.Sprintf("%.2f; %.2f", p.serverCPUs, p.generatorCPUs))
}

func (f *figures) print(w io.Writer, title string) {
	fmt.Fprintf(w, "\n%s\n\n| | %s |\n|%s\n", title, strings.Join(f.heads, " | "), strings.Repeat("---|", len(f.heads)+1))
	for _, row := range f.rows {
		cells := []string{row.name}
		for i := range f.heads {
			cells = append(cells, cmp.Or(row.cells[i], "–"))
		}
		fmt.Fprintf(w, "| %s |\n", strings.Join(cells, " | "))
	}
}
