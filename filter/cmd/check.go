package cmd

import (
	"context"
	"fmt"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/ops"
)

// defaultMaxHits is the maximum share of ordinary messages that a set may match, in
// percent. More is probably a mistake in a list.
const defaultMaxHits = 5

func check(_ context.Context, s streams, args []string) error {
	o := struct {
		Pub     string  `yaml:"pub" help:"file with the public keys, to check a bundle's signature"`
		MaxHits float64 `yaml:"max-hits" help:"maximum share of ordinary messages with a match, in percent"`
	}{MaxHits: defaultMaxHits}
	paths, err := ops.Arguments("filter check [flags] LIST...|BUNDLE", &o, args, 1, ops.Unlimited)
	if err != nil {
		return err
	}
	all, err := load(paths, o.Pub)
	if err != nil {
		return err
	}
	switch b := all.bundle; {
	case b == nil:
	case b.KeyID == "":
		all.fatal++
		all.problems = append(all.problems, fmt.Sprintf("%s: %v: edges will refuse it", paths[0], bundle.ErrUnsigned))
	case o.Pub == "":
		all.problems = append(all.problems, paths[0]+": warning: the signature was not checked; use --pub")
	}
	r := all.compileSet(o.MaxHits)
	problems := all.writeProblems(s.out)
	if r != nil {
		if err := r.write(s.out, all); err != nil {
			return err
		}
	}
	return problems
}
