package cli

import (
	"context"
	"errors"
	"io"

	"github.com/barrage-im/barrage/protocol/ops"
)

// Raw makes a command that parses its own command line.
func Raw(name, summary string, run ops.Run) *Command {
	c := &Command{Name: name, Summary: summary, Action: Do[NoFlags](nil, nil)}
	c.Action.raw = func(ctx context.Context, args []string, stdout, stderr io.Writer) error {
		err := run(ctx, args, stdout, stderr)
		if help, ok := errors.AsType[*ops.HelpRequested](err); ok {
			_, err = io.WriteString(stdout, help.Text)
		}
		return err
	}
	return c
}
