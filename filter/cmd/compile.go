package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

type compileOptions struct {
	Key     string  `yaml:"key" value:"FILE" help:"file with the private key to sign with"`
	Name    string  `yaml:"name" value:"NAME" help:"name of the set"`
	Version uint64  `yaml:"version" help:"version of the set, higher than the previous one; 0: the current time in seconds since 1970"`
	Out     string  `yaml:"out" short:"o" value:"FILE" help:"file for the bundle"`
	Mode    string  `yaml:"mode" value:"MODE" help:"default mode for the rollout: enforce, or report (verdicts are only reported)"`
	MaxHits float64 `yaml:"max-hits" help:"maximum share of ordinary messages with a match, in percent"`
}

// Validate checks the mode and the name.
func (o compileOptions) Validate() error {
	if o.Mode != bundle.Enforce && o.Mode != bundle.Report {
		return fmt.Errorf("mode %q: use %s or %s", o.Mode, bundle.Enforce, bundle.Report)
	}
	return filter.CheckName(o.Name)
}

func defaultCompile() compileOptions {
	return compileOptions{Key: filePrivate, Name: defaultSet, Out: "rules.bundle", Mode: bundle.Enforce, MaxHits: defaultMaxHits}
}

func compile(_ context.Context, c *cli.Call, o *compileOptions) error {
	paths := c.Args
	text, err := textfile.ReadFile(o.Key, maxKeyFile)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; make a pair of keys with: barrage filter key --out DIR", err)
	}
	if err != nil {
		return err
	}
	signingKey, err := bundle.ParsePrivateKey(text)
	if err != nil {
		return fmt.Errorf("key %s: %w", o.Key, err)
	}

	ruleSet, err := load(paths, "")
	if err != nil {
		return err
	}
	if ruleSet.bundle != nil {
		return ops.Usagef("%s is already a bundle; name the lists instead", paths[0])
	}

	r := ruleSet.compileSet(o.MaxHits)
	if err := ruleSet.writeProblems(c.Err); err != nil {
		if r != nil {
			err = errors.Join(r.write(c.Err, ruleSet), err)
		}
		return err
	}

	now := time.Now()
	if o.Version == 0 {
		o.Version = uint64(now.Unix())
	}
	manifest := bundle.Manifest{Name: o.Name, Version: o.Version, CreatedMS: now.UnixMilli(), Mode: o.Mode}
	data, err := bundle.Make(manifest, ruleSet.lists, signingKey)
	if err != nil {
		return err
	}
	if err := durable.Write(o.Out, 0o644, data); err != nil {
		return fmt.Errorf("write %s: %w", o.Out, err)
	}

	v := viewCheck(ruleSet, r)
	v.Bundle = o.Out
	v.Set = o.Name
	v.Version = o.Version
	return c.Print(v, func(w io.Writer) error {
		if err := r.write(w, ruleSet); err != nil {
			return err
		}
		_, err := fmt.Fprintf(w, "%s: set %s, version %d, %s\n", o.Out, o.Name, o.Version, human.Size(len(data)))
		return err
	})
}
