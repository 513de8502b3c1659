package cmd

import (
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// table prints text in columns.
type table struct{ *tabwriter.Writer }

func newTable(w io.Writer, heads ...string) table {
	t := table{tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)}
	t.row(heads...)
	return t
}

// row adds a line; empty cells are shown as "-". Control characters are escaped, because
// some texts are from edges and other operators.
func (t table) row(cells ...string) {
	for i, c := range cells {
		cells[i] = operator.Printable(c)
		if c == "" {
			cells[i] = "-"
		}
	}
	_, _ = io.WriteString(t, strings.Join(cells, "\t")+"\n") // Flush returns the error
}

// number returns "" for 0.
func number(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}
