// Package version is the command "barrage version".
package version

import (
	"context"
	"fmt"
	"runtime"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// Command returns the command.
func Command() *cli.Command {
	return &cli.Command{Name: "version", Summary: "Show the version of this program", Examples: "barrage version -o json", Action: cli.Do(nil, run)}
}

func run(_ context.Context, c *cli.Call, _ *cli.NoFlags) error {
	b, platform := ops.Version(), runtime.GOOS+"/"+runtime.GOARCH
	line := "barrage " + b.Version
	if b.Revision != "" {
		line += fmt.Sprintf(" (%s, %s)", b.Revision, b.Time)
	}
	return c.Printf(map[string]string{"version": b.Version, "revision": b.Revision, "time": b.Time, "go": b.Go, "platform": platform},
		"%s %s %s", line, b.Go, platform)
}
