// Package cmd implements "barrage filter": it makes, checks, tests and rolls out word
// lists.
package cmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// streams are the inputs and outputs of a sub-command. Results go to out; remarks and
// warnings go to err.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

type tool = func(ctx context.Context, s streams, args []string) error

// subcommands, in the order in which an operator needs them.
var subcommands = ops.Commands[tool]{
	Of: "filter",
	Unknown: func(word, _ string, names []string) error {
		return ops.Usagef("filter %s: use one of %s", word, strings.Join(names, ", "))
	},
	Tail: "\nThe format of lists is in docs/guide/filter.md. For the flags of a command, use \"barrage filter COMMAND --help\".\n",
	List: []ops.Command[tool]{
		{Name: "key", Help: "make a pair of signing keys:\nbarrage filter key --out keys", Run: key},
		{Name: "check", Help: "find mistakes in lists:\nbarrage filter check words.txt", Run: check},
		{Name: "test", Help: "show what the rules do with a text:\nbarrage filter test words.txt 'some text'", Run: test},
		{Name: "bench", Help: "measure speed, memory and detection rate:\nbarrage filter bench --words 1000,10000", Run: bench},
		{Name: "compile", Help: "make a signed bundle from lists:\nbarrage filter compile words.txt --key keys/filter.key -o rules.bundle", Run: compile},
		{Name: "show", Help: "show what a bundle contains:\nbarrage filter show rules.bundle --pub keys/filter.pub", Run: show},
		{Name: "push", Help: "roll rules out and wait until the edges apply them:\nbarrage filter push rules.bundle --mode report", Run: push},
		{Name: "status", Help: "show which rules are in force on which edges:\nbarrage filter status", Run: status},
		{Name: "remove", Help: "remove a set of rules:\nbarrage filter remove default", Run: remove},
	},
}

// Run runs one of the sub-commands.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	return run(ctx, streams{os.Stdin, stdout, stderr}, args)
}

func run(ctx context.Context, s streams, args []string) error {
	do, rest, err := subcommands.Find(args)
	if err != nil {
		return err
	}
	return do(ctx, s, rest)
}

// asWritten is operator.Printable, but does not double backslashes. They are part of the
// syntax of lists, so words and advice must show them as they are typed.
func asWritten(s string) string {
	return strings.ReplaceAll(operator.Printable(s), `\\`, `\`)
}

// clip shortens a text for display.
func clip(s string, runes int) string {
	n := 0
	for i := range s {
		if n++; n > runes {
			return s[:i] + "…"
		}
	}
	return s
}

// size formats a number of bytes for display.
func size(n int) string {
	switch {
	case n >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	case n >= 1<<10:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%d bytes", n)
}

// count formats "1 entry" or "2 entries".
func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
