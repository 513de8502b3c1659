package ops

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Run runs a command. Its arguments begin after its name.
type Run = func(ctx context.Context, args []string, stdout, stderr io.Writer) error

// Commands are the subcommands of a command, such as "sign" and "show" of "barrage
// token". R is what a command needs to be run, usually a function.
type Commands[R any] struct {
	Of   string // name of the command: "token"
	List []Command[R]

	// Head and Tail are the help text before and after the list. Tabs separate columns,
	// which are aligned. The default Head is a usage line.
	Head, Tail string
	// Unknown makes the error for an unknown word. similar is "; did you mean x?" if a
	// command has a similar name. Without Unknown, the error says which names there are.
	Unknown func(word, similar string, names []string) error
}

// A Command is one of Commands.
type Command[R any] struct {
	Name string
	Help string // what it does; lines and columns as in Head; "": not listed
	Run  R
}

// Find returns the command that args begin with, and its arguments. Without arguments
// and for --help, the error is a *HelpRequested. For an unknown word it is a *UsageError or what Unknown returns.
func (c *Commands[R]) Find(args []string) (run R, rest []string, err error) {
	if len(args) == 0 || args[0] == "-h" || args[0] == "--help" {
		return run, nil, &HelpRequested{c.Help()}
	}
	var names []string
	for _, one := range c.List {
		if one.Name == args[0] {
			return one.Run, args[1:], nil
		}
		names = append(names, one.Name)
	}
	similar := config.Nearest(args[0], names)
	if similar != "" {
		similar = "; did you mean " + similar + "?"
	}
	if c.Unknown != nil {
		return run, nil, c.Unknown(args[0], similar, names)
	}
	last := len(names) - 1
	return run, nil, Usagef("%s %s: use %s or %s%s", c.Of, args[0], strings.Join(names[:last], ", "), names[last], similar)
}

// Help returns the help text.
func (c *Commands[R]) Help() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	head := cmp.Or(c.Head, "Usage: barrage "+c.Of+" COMMAND [flags]\n\n")
	_, _ = io.WriteString(w, head) // writing to a strings.Builder cannot fail
	for _, one := range c.List {
		if one.Help != "" {
			_, _ = fmt.Fprintf(w, "  %s\t%s\n", one.Name, strings.ReplaceAll(one.Help, "\n", "\n  \t"))
		}
	}
	_, _ = io.WriteString(w, c.Tail)
	_ = w.Flush()
	return b.String()
}
