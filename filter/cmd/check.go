package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// defaultMaxHits is the maximum share of ordinary messages that a set may match, in
// percent. More is probably a mistake in a list.
const defaultMaxHits = 5

type checkOptions struct {
	Pub     string  `yaml:"pub" value:"FILE" help:"file with the public keys, to check a bundle's signature"`
	MaxHits float64 `yaml:"max-hits" help:"maximum share of ordinary messages with a match, in percent"`
}

// checkView is the result of check and compile in JSON.
type checkView struct {
	Mistakes int      `json:"mistakes"`
	Problems []string `json:"problems"` // mistakes and warnings
	Entries  int      `json:"entries"`
	Messages int      `json:"messages"` // ordinary messages that were tried
	Hits     int      `json:"hits"`     // how many of them match

	Bundle  string `json:"bundle,omitempty"` // the file that compile has written
	Set     string `json:"set,omitempty"`
	Version uint64 `json:"version,omitempty"`
}

// viewCheck describes a set. r is nil if it cannot be compiled.
func viewCheck(s *set, r *report) checkView {
	v := checkView{Mistakes: s.fatal, Problems: append([]string{}, s.problems...), Entries: len(s.entries)}
	if r != nil {
		v.Messages, v.Hits = r.messages, r.hit
	}
	return v
}

func check(_ context.Context, c *cli.Call, o *checkOptions) error {
	paths := c.Args
	all, err := load(paths, o.Pub)
	if err != nil {
		return err
	}
	switch b := all.bundle; {
	case b == nil:
		c.Ignoref([]string{"pub"}, "on word lists")
	case b.KeyID == "":
		all.fatal++
		all.problems = append(all.problems, fmt.Sprintf("%s: %v: edges will refuse it", paths[0], bundle.ErrUnsigned))
	case o.Pub == "":
		all.problems = append(all.problems, paths[0]+": warning: the signature was not checked; use --pub")
	}
	r := all.compileSet(o.MaxHits)
	if c.JSON {
		return errors.Join(ops.WriteJSON(c.Out, viewCheck(all, r)), all.writeProblems(io.Discard))
	}
	problems := all.writeProblems(c.Out)
	if r != nil {
		if err := r.write(c.Out, all); err != nil {
			return err
		}
	}
	return problems
}
