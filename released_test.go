package main

import (
	"flag"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/released"
)

var writeLists = flag.Bool("write-lists", false, "write the lists of docs/released for a new release")

// Everything that a release offered is still there. The test is in this package because only
// the whole program has all commands and types.
func TestReleasedNamesAreKept(t *testing.T) {
	released.Check(t, released.Program{Root: commands()}, *writeLists)
}
