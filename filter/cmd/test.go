package cmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// maxLine is the maximum length of a line from standard input, in bytes. No message is
// that long.
const maxLine = 1 << 20

// textView is the verdict for a text, in JSON.
type textView struct {
	Text     string      `json:"text"`
	Action   string      `json:"action"`
	Severity uint8       `json:"severity,omitempty"`
	Masked   string      `json:"masked,omitempty"`
	Matches  []matchView `json:"matches,omitempty"`
	Sound    *entryView  `json:"sound,omitempty"` // set if only the sound of a word matches
}

// matchView has byte offsets into the text.
type matchView struct {
	Start int32  `json:"start"`
	End   int32  `json:"end"`
	Text  string `json:"text"`
	entryView
}

type entryView struct {
	Word       string   `json:"word"`
	Where      string   `json:"where"`
	Action     string   `json:"action"`
	Severity   uint8    `json:"severity"`
	Categories []string `json:"categories,omitempty"`
}

type testOptions struct {
	Pub      string `yaml:"pub" value:"FILE" help:"file with the public keys, to check a bundle's signature"`
	Severity uint32 `yaml:"severity" help:"ignore entries with a lower severity, like a room's filter_severity"`
}

func (o testOptions) Validate() error {
	if o.Severity < filter.MinSeverity || o.Severity > filter.MaxSeverity {
		return fmt.Errorf("severity %d: use %d to %d", o.Severity, filter.MinSeverity, filter.MaxSeverity)
	}
	return nil
}

func test(ctx context.Context, c *cli.Call, o *testOptions) error {
	texts := c.Args[1:]
	for _, text := range texts {
		if info, err := os.Stat(text); err == nil && info.Mode().IsRegular() {
			c.Warnf("%q is tried as a message, not read as a file; to try several lists, compile them into a bundle; to try the lines of a file, pass it on standard input", text)
		}
	}

	ruleSet, err := load(c.Args[:1], o.Pub)
	if err != nil {
		return err
	}
	if ruleSet.bundle == nil {
		c.Ignoref([]string{"pub"}, "on a word list")
	}
	f, err := ruleSet.compileOnly(c.Err)
	if err != nil {
		return err
	}

	try := func(text string) error {
		v := ruleSet.judge(f, text, uint8(o.Severity))
		if c.JSON {
			return ops.WriteJSONLine(c.Out, v)
		}
		return v.write(c.Out)
	}

	useStdin := len(texts) == 0 || len(texts) == 1 && texts[0] == "-"
	if !useStdin {
		for _, text := range texts {
			if err := try(text); err != nil {
				return err
			}
		}
		return nil
	}

	lines := bufio.NewScanner(c.In)
	lines.Buffer(nil, maxLine)
	for lines.Scan() && ctx.Err() == nil {
		if err := try(lines.Text()); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("a line of standard input has more than %s; no message is as long", human.Size(maxLine))
	}
	return errors.Join(lines.Err(), ctx.Err())
}

func (s *set) judge(f *filter.Filter, text string, severity uint8) textView {
	verdict := f.Judge([]byte(text), severity)
	v := textView{Text: text, Action: verdict.Action.String(), Severity: verdict.Severity}
	if verdict.Action == filter.Pass {
		v.Severity = 0
	}

	for _, m := range f.Scan(nil, []byte(text)) {
		if s.entries[m.Entry].Severity < severity {
			continue
		}
		v.Matches = append(v.Matches, matchView{Start: m.Start, End: m.End, Text: text[m.Start:m.End], entryView: s.viewEntry(m.Entry)})
	}
	if verdict.Action != filter.Pass && len(v.Matches) == 0 && s.entries[verdict.Entry].Strict {
		e := s.viewEntry(verdict.Entry)
		v.Sound = &e
	}

	if masked := string(f.AppendMasked(nil, []byte(text), severity)); masked != text {
		v.Masked = masked
	}
	return v
}

func (s *set) viewEntry(i uint32) entryView {
	e := &s.entries[i]
	return entryView{Word: e.Word, Where: s.where(i), Action: e.Action.String(), Severity: e.Severity, Categories: e.Categories}
}

func (e entryView) String() string {
	about := append([]string{e.Where, e.Action, fmt.Sprintf("severity %d", e.Severity)}, e.Categories...)
	return fmt.Sprintf("%s (%s)", asWritten(e.Word), strings.Join(about, ", "))
}

// write prints the verdict and the text in one line, and the matches below.
func (v textView) write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%-6s  %s\n", v.Action, asWritten(v.Text))
	for _, m := range v.Matches {
		fmt.Fprintf(&b, "        %d-%d %q: %s\n", m.Start, m.End, m.Text, m.entryView)
	}
	if v.Sound != nil {
		fmt.Fprintf(&b, "        by sound: %s\n", v.Sound)
	}
	if v.Masked != "" {
		fmt.Fprintf(&b, "        masked: %s\n", asWritten(v.Masked))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
