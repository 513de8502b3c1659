package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// Defaults of check.
const (
	defaultMaxHits = corpus.MaxPercent
	defaultTop     = 20
)

type checkOptions struct {
	Pub     string  `yaml:"pub" value:"FILE" help:"file with the public keys, to check a bundle's signature"`
	MaxHits float64 `yaml:"max-hits" help:"maximum share of ordinary messages with a match, in percent"`
	Against string  `yaml:"against" value:"FILE" help:"your own chat to try the lists on: one message per line, JSON, or a table with a header; -: standard input"`
	Field   string  `yaml:"field" value:"NAME" help:"column or JSON field with the text in --against; empty: text, message or a similar name"`
	Top     int     `yaml:"top" help:"number of entries to show for --against, those with the most hits first"`
}

func (o checkOptions) Validate() error {
	if o.Top < 0 {
		return fmt.Errorf("top %d: use 0 or more", o.Top)
	}
	return nil
}

// checkView is the result of check and compile in JSON.
type checkView struct {
	Mistakes int      `json:"mistakes"`
	Problems []string `json:"problems"` // mistakes and warnings
	Entries  int      `json:"entries"`
	Messages int      `json:"messages"` // ordinary messages in Chinese and English
	Hits     int      `json:"hits"`     // how many of them match

	Languages []languageView `json:"languages"`
	Untested  corpus.Gaps    `json:"untested"`
	Against   *againstView   `json:"against,omitempty"`

	Bundle  string `json:"bundle,omitempty"` // the file that compile has written
	Set     string `json:"set,omitempty"`
	Version uint64 `json:"version,omitempty"`
}

// languageView is the result for the ordinary messages of a language.
type languageView struct {
	Language string `json:"language"`
	Messages int    `json:"messages"`
	Hits     int    `json:"hits"`
}

// viewCheck describes a set. r is nil if it cannot be compiled.
func viewCheck(s *set, r *report) checkView {
	v := checkView{Mistakes: s.fatal, Problems: append([]string{}, s.problems...), Entries: len(s.entries)}
	v.Languages = []languageView{}
	v.Untested = corpus.Gaps{}
	if r == nil {
		return v
	}

	// The first result is always that for the Chinese and English messages, on which edges also test new rules.
	canary := r.Languages[0]
	v.Messages = canary.Messages
	v.Hits = canary.Hits
	v.Untested = r.Gaps
	for _, t := range r.Languages {
		if t.Relevant {
			v.Languages = append(v.Languages, languageView{t.Language, t.Messages, t.Hits})
		}
	}
	return v
}

func check(ctx context.Context, c *cli.Call, o *checkOptions) error {
	paths := c.Args
	ruleSet, err := load(paths, o.Pub)
	if err != nil {
		return err
	}

	switch b := ruleSet.bundle; {
	case b == nil:
		c.Ignoref([]string{"pub"}, "on word lists")
	case b.KeyID == "":
		ruleSet.fatal++
		ruleSet.problems = append(ruleSet.problems, fmt.Sprintf("%s: %v: edges will refuse it", paths[0], bundle.ErrUnsigned))
	case o.Pub == "":
		ruleSet.problems = append(ruleSet.problems, paths[0]+": warning: the signature was not checked; use --pub")
	}

	r := ruleSet.compileSet(o.MaxHits)
	var ownChat *againstView
	if o.Against == "" {
		c.Ignoref([]string{"field", "top"}, "without --against")
	} else if r != nil {
		if ownChat, err = ruleSet.against(ctx, c, r.filter, o); err != nil {
			return err
		}
	}

	if c.JSON {
		v := viewCheck(ruleSet, r)
		v.Against = ownChat
		// The JSON already lists the problems. writeProblems is called only for the error that it returns.
		return errors.Join(ops.WriteJSON(c.Out, v), ruleSet.writeProblems(io.Discard))
	}

	problems := ruleSet.writeProblems(c.Out)
	if r != nil {
		if err := r.write(c.Out, ruleSet); err != nil {
			return err
		}
	}
	if ownChat != nil {
		return errors.Join(ownChat.write(c.Out), problems)
	}
	return problems
}
