package frozen

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"testing"

	corecmd "github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/federation/cmd/event"
	"github.com/barrage-im/barrage/federation/cmd/placement"
	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/federation/cmd/webhook"
	filtercmd "github.com/barrage-im/barrage/filter/cmd"
	"github.com/barrage-im/barrage/fleet/serve"
	"github.com/barrage-im/barrage/protocol/cmd/cert"
	"github.com/barrage-im/barrage/protocol/cmd/token"
	"github.com/barrage-im/barrage/protocol/cmd/track"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// A program runs a command of barrage. A server stops when ctx ends.
type program func(ctx context.Context, args []string, stdout io.Writer) error

// inProcess returns the program of the working tree.
func inProcess(t *testing.T) program {
	root := &cli.Command{Name: cli.Program, Commands: []*cli.Command{
		cert.Command(), corecmd.Command(), event.Command(), filtercmd.Command(), placement.Command(),
		room.Command(), serve.Command(), token.Command(), track.Command(), webhook.Command(),
	}}
	return func(ctx context.Context, args []string, stdout io.Writer) error {
		return root.Run(ctx, args, stdout, t.Output())
	}
}

// executable returns the program in a file. Without env, it inherits the environment.
func executable(t *testing.T, path string, env ...string) program {
	return func(ctx context.Context, args []string, stdout io.Writer) error {
		command := exec.CommandContext(ctx, path, args...)
		command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
		command.Env = env
		command.Stdout = stdout
		command.Stderr = t.Output()
		return command.Run()
	}
}

func (p program) client(t *testing.T) client {
	return client{t: t, barrage: func(args ...string) ([]byte, error) {
		var stdout bytes.Buffer
		err := p(t.Context(), args, &stdout)
		return stdout.Bytes(), err
	}}
}
