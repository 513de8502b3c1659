// Command version prints the version that it was built with, as barrage does.
package main

import (
	"os"

	"github.com/barrage-im/barrage/protocol/ops"
)

func main() { _, _ = os.Stdout.WriteString(ops.Version().Version) }
