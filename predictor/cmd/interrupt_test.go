package cmd

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

// The input that never ends stands for any work that does not watch the context.
func TestToolsEndWhenInterrupted(t *testing.T) {
	for _, args := range [][]string{{"backtest", "-"}, {"simulate", "-"}, {"serve-lines"}} {
		synctest.Test(t, func(t *testing.T) {
			input, writer := io.Pipe()
			defer writer.Close()
			ctx, interrupt := context.WithCancel(t.Context())
			result := make(chan error, 1)
			go func() { result <- Command().RunWithInput(ctx, args, input, io.Discard, io.Discard) }()
			synctest.Wait()

			interrupt()
			synctest.Wait()

			select {
			case err := <-result:
				if !errors.Is(err, errInterrupted) {
					t.Errorf("%s: got %v, want an interruption", args[0], err)
				}
			default:
				t.Errorf("%s still runs", args[0])
			}
		})
	}
}
