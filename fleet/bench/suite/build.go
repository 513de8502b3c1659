package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

const bunFolder = "fleet/bench/peers/uwebsockets"

// A build is a version of Barrage in a comparison.
type build struct {
	name    string // in the names of files
	title   string // in tables
	program string
}

func (o *options) thisTree() build    { return build{"tree", "this tree", o.barrage} }
func (o *options) lastRelease() build { return build{"released", "the last release", o.released} }

// releaseSteps returns the commands that build a program from a commit.
func releaseSteps(commit, program string) [][]string {
	work := filepath.Dir(program)
	archive := program + ".tar"
	return [][]string{
		{"git", "archive", "--prefix", commit + "/", "--output", archive, commit},
		{"tar", "-C", work, "-xf", archive},
		{"go", "-C", filepath.Join(work, commit), "build", "-buildvcs=false", "-tags=grpcnotrace,devonly", "-o", program, "."},
	}
}

// buildPrograms builds, in the folder work, the programs that the flags do not name.
func (o *options) buildPrograms(ctx context.Context, work string) error {
	var steps [][]string
	if o.barrage == "" {
		built, err := rig.Build()
		if err != nil {
			return err
		}
		o.barrage = filepath.Join(work, "barrage") // a copy, because a test may build another version meanwhile
		steps = append(steps, []string{"cp", built, o.barrage})
	}

	if o.peers == "" {
		o.peers = filepath.Join(work, "peers")
		steps = append(steps, []string{"go", "-C", "fleet/bench/peers", "build", "-o", o.peers, "."}, []string{"npm", "--prefix", bunFolder, "ci"})
	}

	needsRelease := o.selected("busy") || o.selected("steady") || o.selected("release/loads") || o.selected("release/everyday")
	if o.released == "" && needsRelease {
		o.released = filepath.Join(work, "released")
		steps = append(steps, releaseSteps(rig.LastRelease, o.released)...)
	}

	for _, step := range steps {
		cmd := exec.CommandContext(ctx, step[0], step[1:]...)
		if text, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s (run the suite from the top of a clone with the whole history): %w\n%s", cmd, err, text)
		}
	}
	return nil
}
