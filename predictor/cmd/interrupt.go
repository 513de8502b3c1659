package cmd

import (
	"context"
	"errors"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

var errInterrupted = errors.New("interrupted")

// interruptible lets SIGINT and SIGTERM end a tool at once. The tools spend minutes in models that do not watch a
// context, or wait for their input. They have nothing to clean up, so the work is left to end with the process.
func interruptible[O any](tool func(context.Context, *cli.Call, *O) error) func(context.Context, *cli.Call, *O) error {
	return func(ctx context.Context, c *cli.Call, o *O) error {
		// The tool may outlive this function, so it must not share the state of the progress line with our caller.
		toolCall := *c
		result := make(chan error, 1)
		go func() { result <- tool(ctx, &toolCall, o) }()

		select {
		case err := <-result:
			*c = toolCall
			return err
		case <-ctx.Done():
			c.Progressf("")
			return errInterrupted
		}
	}
}
