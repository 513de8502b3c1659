package track

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// barWidth is the number of characters of the progress bar.
const barWidth = 24

// A report sums up an import or a copy of comments into tracks, even if the command failed halfway.
type report struct {
	comments.Totals
	Changed       comments.Causes `json:"changed,omitempty"`        // comments that were altered for the import, by cause
	FileTruncated bool            `json:"file_cut,omitempty"`       // the input file ended prematurely
	MissingBefore uint64          `json:"missing_before,omitempty"` // the source room no longer has the messages before this seq
	Tracks        int             `json:"tracks,omitempty"`         // the number of tracks that a dump was imported into
	Complete      bool            `json:"complete"`                 // the command finished without an error

	positionUnit string // the unit of positions in the input: "message" in "first at message 7"
}

// progress shows a bar, or only the count if total is 0.
func (r *report) progress(c *cli.Call, done, total uint64) {
	count := human.Count(r.Imported+r.Duplicates, "comment", "comments")
	if total == 0 {
		c.Progressf("%s", count)
		return
	}
	done = min(done, total)
	c.Progressf("[%-*s] %3d%%  %s", barWidth, strings.Repeat("#", int(done*barWidth/total)), done*100/total, count)
}

// finish prints the report, unless the command has failed before anything happened. It returns the command's error.
func (r *report) finish(c *cli.Call, failure error) error {
	r.Complete = failure == nil
	if failure != nil && r.Imported+r.Duplicates+r.Skipped.Sum() == 0 {
		return failure
	}

	// The report is printed in any case. An error of printing matters only if the command itself has succeeded.
	if err := c.Print(r, r.write); failure == nil {
		return err
	}
	// Suggest a second run only if some comments have reached the track.
	if r.Imported+r.Duplicates == 0 {
		return failure
	}
	return fmt.Errorf("%w\nrun the command again to continue; it doubles nothing", failure)
}

// write prints the report as text: the totals, then each cause of skipped or changed comments with its first example.
func (r *report) write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "imported %s", human.Count(r.Imported, "comment", "comments"))
	if r.Tracks > 0 {
		fmt.Fprintf(&b, " into %s", human.Count(uint64(r.Tracks), "track", "tracks"))
	}
	if r.Shadowed > 0 {
		fmt.Fprintf(&b, ", %d of them shadowed by the filter", r.Shadowed)
	}
	if r.Masked > 0 {
		fmt.Fprintf(&b, ", %d of them masked by the filter", r.Masked)
	}
	if r.Duplicates > 0 && r.Tracks > 1 {
		fmt.Fprintf(&b, "; they already had %d", r.Duplicates)
	} else if r.Duplicates > 0 {
		fmt.Fprintf(&b, "; the track already had %d", r.Duplicates)
	}
	b.WriteString("\n")

	list := func(verb string, causes comments.Causes) {
		for _, c := range causes {
			fmt.Fprintf(&b, "%s %d (%s): %s\n  first at %s %d", verb, c.Count, printable(c.Name), printable(c.Message), r.positionUnit, c.First)
			if c.Excerpt != "" {
				b.WriteString(": " + printable(c.Excerpt))
			}
			b.WriteString("\n")
		}
	}
	list("skipped", r.Skipped)
	list("changed", r.Changed)

	_, err := io.WriteString(w, b.String())
	return err
}

// printable escapes the characters of a text from outside that a terminal would act on.
func printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsGraphic(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
