// Command trial is barrage without the commands for Kubernetes and control planes, so
// that the first build takes one minute instead of several.
package main

import (
	"os"

	"github.com/barrage-im/barrage/fleet/dev/program"
)

func main() { os.Exit(program.New(program.Heavy{}).Main()) }
