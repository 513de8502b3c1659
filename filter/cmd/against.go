package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// progressEvery is the number of messages between two updates of the progress line.
const progressEvery = 100_000

// maxDamaged is the share of messages, in percent, that may be in an unknown encoding.
const maxDamaged = 1

// againstView is what a set finds in a site's own chat.
type againstView struct {
	File     string         `json:"file"`
	Format   string         `json:"format"` // how it was read
	Messages int            `json:"messages"`
	Hits     int            `json:"hits"`
	Percent  float64        `json:"percent"`
	Verdicts map[string]int `json:"verdicts"`
	Entries  int            `json:"entries"` // that have a hit
	Top      []hitsView     `json:"top"`
}

type hitsView struct {
	entryView
	Hits     int              `json:"hits"`
	Folded   int              `json:"other_spellings"`
	Examples []corpus.Example `json:"examples"`
	Remedy   string           `json:"remedy"`
}

// against tries a filter on the messages in a file. What could not be read is added to problems.
func (s *set) against(ctx context.Context, c *cli.Call, f *filter.Filter, o *checkOptions) (*againstView, error) {
	name, in := "standard input", c.In
	if o.Against != "-" {
		file, err := os.Open(o.Against)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		name, in = o.Against, file
	}

	tally := corpus.NewTally(f)
	var damaged, validNonASCII int // numbers of messages
	chat := chatReader{field: o.Field}
	chat.each = func(message []byte) error {
		if !utf8.Valid(message) || chat.invalidUTF8 && bytes.ContainsRune(message, utf8.RuneError) { // JSON replaces invalid bytes
			damaged++
		} else if utf8.RuneCount(message) < len(message) {
			validNonASCII++
		}

		tally.Add(message)
		if tally.Messages%progressEvery == 0 {
			c.Progressf("%d messages", tally.Messages)
		}
		return ctx.Err()
	}
	err := chat.read(in)
	c.Progressf("")

	// ASCII is valid in most encodings, so only the other messages show whether the file is UTF-8.
	mostlyDamaged := damaged > validNonASCII && damaged*100 > tally.Messages*maxDamaged
	unreadable := chat.invalidUTF8 && tally.Messages == 0 && err != nil
	if mostlyDamaged || unreadable {
		err = errors.Join(errors.New("it is not UTF-8, and its encoding cannot be told; "+saveAsUTF8), err)
	}
	if err == nil && tally.Messages == 0 {
		err = errors.New("it has no messages with text; if it is JSON or a table, name the field or column of the text with --field")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	if damaged > 0 {
		chat.warnf("invalid UTF-8 in %s, so words may be missed; save the file as UTF-8", human.Count(damaged, "message", "messages"))
	}
	for _, warning := range chat.warnings {
		s.problems = append(s.problems, name+": warning: "+warning)
	}

	hitEntries := tally.Entries()
	v := &againstView{
		File: name, Format: chat.format, Messages: tally.Messages, Hits: tally.Hits, Percent: tally.Percent(),
		Verdicts: map[string]int{}, Entries: len(hitEntries), Top: []hitsView{},
	}
	for action, n := range tally.Verdicts {
		v.Verdicts[action.String()] = n
	}
	for _, h := range hitEntries[:min(len(hitEntries), o.Top)] {
		v.Top = append(v.Top, hitsView{s.viewEntry(h.Entry), h.Hits, h.Folded, h.Examples, remedy(&s.entries[h.Entry], h)})
	}
	return v, nil
}

// remedy says what to change if the hits of an entry are innocent.
// h.Folded counts the hits in which the word is spelled differently than in the list.
func remedy(e *filter.Entry, h corpus.EntryHits) string {
	const except = "add an exception (!phrase), or remove the entry"
	switch {
	case h.Examples[0].Match == "":
		// An example without matched text means that only the sound matched, which strict=yes enables.
		return "remove strict=yes, or " + except
	case h.Folded == 0 || e.Match == filter.Exact:
		return except
	case h.Folded == h.Hits:
		return "add match=exact, since all are in other spellings"
	}
	return fmt.Sprintf("add match=exact for the %d in other spellings; for the rest, %s", h.Folded, except)
}

func (v *againstView) write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s (%s): %d of %d messages hit (%.2f %%)", asWritten(v.File), asWritten(v.Format), v.Hits, v.Messages, v.Percent)
	for action := filter.Block; action > filter.Pass; action-- {
		if n := v.Verdicts[action.String()]; n > 0 {
			fmt.Fprintf(&b, ", %s %d", action, n)
		}
	}
	b.WriteString("\n")

	for _, h := range v.Top {
		fmt.Fprintf(&b, "%6d  %s\n", h.Hits, h.entryView)
		for _, e := range h.Examples {
			fmt.Fprintf(&b, "          %q in: %s\n", e.Match, operator.Printable(e.Text))
		}
		fmt.Fprintf(&b, "        if innocent: %s\n", h.Remedy)
	}

	if more := v.Entries - len(v.Top); more > 0 {
		fmt.Fprintf(&b, "and %s with hits; raise --top to see them\n", human.Count(more, "more entry", "more entries"))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
