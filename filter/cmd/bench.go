package cmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// Parameters of the measurement.
const (
	benchMessages = 8000 // messages in one timed pass
	benchSeed     = 1
	benchDirty    = 0.02    // share of the messages with a listed word
	benchClean    = 100_000 // default number of ordinary messages in which false hits are counted
	benchReload   = 100_000 // words of the list that is compiled during the latency measurement
	benchEvaded   = 5000    // random words to which the evasions are applied, in addition to the evaluation list
	maxBenchWords = 200_000
)

type benchOptions struct {
	Words   []string `yaml:"words" help:"sizes of the built-in lists; not used if you name a list"`
	Engines []string `yaml:"engines" help:"engines to measure: folded, dfa (a plain byte automaton, 0.4 GB for 100,000 words) and cloudflare"`
	Seconds float64  `yaml:"seconds" help:"seconds of measuring for each list"`
	Clean   int      `yaml:"clean" help:"number of ordinary messages, in which no match is expected"`
	Output  string   `yaml:"output" short:"o" value:"FORMAT" help:"table, markdown or json"`

	sizes []int
}

func (o *benchOptions) Validate() error {
	for _, w := range o.Words {
		n, err := strconv.Atoi(w)
		if err != nil || n < 1 || n > maxBenchWords {
			return fmt.Errorf("words %.40q: use numbers from 1 to %d", w, maxBenchWords)
		}
		o.sizes = append(o.sizes, n)
	}

	for _, e := range o.Engines {
		if e != benchFolded && e != benchReference && e != benchCloudflare {
			return fmt.Errorf("engine %.40q: use %s, %s and %s", e, benchFolded, benchReference, benchCloudflare)
		}
	}

	switch {
	case len(o.sizes) == 0:
		return errors.New("words: give one size or more, such as 1000,10000")
	case !slices.Contains(o.Engines, benchFolded):
		return fmt.Errorf("engines must include %s: the others are only for comparison", benchFolded)
	case !(o.Seconds >= 0 && o.Seconds <= 600):
		return fmt.Errorf("seconds %g: use 0 (one pass) to 600", o.Seconds)
	case o.Clean < 1 || o.Clean > 10_000_000:
		return fmt.Errorf("clean %d: use 1 to 10000000", o.Clean)
	case o.Output != "table" && o.Output != "markdown" && o.Output != "json":
		return fmt.Errorf("output %.40q: use table, markdown or json", o.Output)
	}
	return nil
}

// benchList is a list to measure.
type benchList struct {
	name    string
	entries []filter.Entry
}

// benchResult has all results.
type benchResult struct {
	Machine  string    `json:"machine"`
	Time     time.Time `json:"time"`
	Busy     *float64  `json:"busy_percent,omitempty"`   // share of the machine's CPU time that was in use
	Stolen   *float64  `json:"stolen_percent,omitempty"` // share that other virtual machines on the host used
	Messages int       `json:"messages"`
	Bytes    int       `json:"bytes"`

	Lists    []listResult    `json:"lists"`
	Evaded   string          `json:"evaded"` // the list for the evasions
	Evasions []evasionResult `json:"evasions"`
	False    falseResult     `json:"false_hits"`
}

type listResult struct {
	List    string        `json:"list"`
	Words   int           `json:"words"`
	Chosen  string        `json:"chosen"` // the engine that Compile chooses for the list
	Engines []*contestant `json:"engines"`
	Latency latency       `json:"latency"`
	Worst   []worstCase   `json:"worst"`
}

type falseResult struct {
	List     string `json:"list"`
	Messages int    `json:"messages"`
	Hits     int    `json:"hits"`
}

func defaultBench() benchOptions {
	return benchOptions{
		Words: []string{"1000", "10000", "100000"}, Engines: []string{benchFolded, benchReference, benchCloudflare},
		Seconds: 5, Clean: benchClean, Output: "table",
	}
}

func bench(ctx context.Context, c *cli.Call, options *benchOptions) error {
	o := *options
	paths := c.Args
	if len(paths) > 0 {
		c.Ignoref([]string{"words"}, "if you name a list")
	}
	lists, err := benchLists(c, o, paths)
	if err != nil {
		return err
	}

	r := benchResult{Machine: proc.Machine(), Time: time.Now(), Messages: benchMessages}
	before := proc.Processors()
	for _, l := range lists {
		result, err := measureList(ctx, c, o, l, &r)
		if err != nil {
			return err
		}
		r.Lists = append(r.Lists, result)
	}
	if err := measureFinds(ctx, c, o, lists, paths, &r); err != nil {
		return err
	}

	if busy, stolen, ok := proc.Processors().Since(before); ok {
		r.Busy, r.Stolen = &busy, &stolen
	}
	return r.write(c.Out, o.Output)
}

// benchLists returns the lists to measure: the given ones as one list, or the built-in
// ones.
func benchLists(c *cli.Call, o benchOptions, paths []string) ([]benchList, error) {
	var lists []benchList
	if len(paths) == 0 {
		for _, n := range o.sizes {
			entries, err := builtinList(n)
			if err != nil {
				return nil, err
			}
			lists = append(lists, benchList{"built-in", entries})
		}
		return lists, nil
	}

	all, err := load(paths, "")
	if err != nil {
		return nil, err
	}
	if _, err := all.compileOnly(c.Err); err != nil {
		return nil, err
	}
	if len(benchWordsOf(all.entries)) == 0 {
		return nil, ops.Usagef("%s has no word to search for", paths[0])
	}
	return []benchList{{listName(paths[0]), all.entries}}, nil
}

// builtinList returns a list of n built-in words without options.
func builtinList(n int) ([]filter.Entry, error) {
	source := []byte("%list 1\n")
	for _, w := range corpus.Words(n) {
		source = append(append(source, w...), '\n')
	}
	l, problems := filter.ParseList("built-in", source)
	if filter.Fatal(problems) {
		return nil, fmt.Errorf("the built-in words: %s", problems[0])
	}
	return l.Entries, nil
}

func benchWordsOf(entries []filter.Entry) (words []string) {
	for i := range entries {
		if !entries[i].Allow {
			words = append(words, entries[i].Word)
		}
	}
	return words
}

func measureList(ctx context.Context, c *cli.Call, o benchOptions, l benchList, r *benchResult) (listResult, error) {
	words := benchWordsOf(l.entries)
	texts := corpus.Messages(benchMessages, benchSeed, words, benchDirty)
	clean := corpus.Clean(benchMessages, benchSeed)
	r.Bytes = totalBytes(texts)

	out := listResult{List: l.name, Words: len(words)}
	chosen, err := filter.Compile(l.entries, filter.Options{})
	if err != nil {
		return out, err
	}
	out.Chosen = chosen.Engine()

	for _, engine := range append([]string{benchDecode}, o.Engines...) {
		if engine == benchReference {
			// Announce the size of this large table before building it. Each transition takes 4 bytes.
			lower, _ := lowered(l.entries)
			slices.Sort(lower)
			states, width := referenceShape(lower)
			remark(c, "%d words: the automaton that they are compared with takes %s", len(words), megabytes(4*states*width))
		}
		out.Engines = append(out.Engines, build(engine, l.entries, o.Seconds))
	}

	remark(c, "%d words: measuring", len(words))
	if err := race(ctx, out.Engines, texts, o.Seconds); err != nil {
		return out, err
	}
	for _, engine := range out.Engines {
		engine.scan, engine.texts = nil, nil // free their memory
	}

	reloadEntries := l.entries
	if len(reloadEntries) < benchReload {
		if reloadEntries, err = builtinList(o.reloadWords()); err != nil {
			return out, err
		}
	}
	folded := out.engine(benchFolded).filter
	if out.Latency, err = measureLatency(ctx, folded, texts, reloadEntries); err != nil {
		return out, err
	}

	out.Worst, err = worstCases(ctx, folded, words, clean, o.Seconds)
	return out, err
}

// reloadWords returns the number of words in the list that is compiled during the latency
// measurement. It is lower only for a quick run with small lists.
func (o *benchOptions) reloadWords() int {
	if o.Seconds == 0 {
		return slices.Max(o.sizes)
	}
	return benchReload
}

func (l *listResult) engine(name string) *contestant {
	for _, c := range l.Engines {
		if c.Engine == name {
			return c
		}
	}
	return nil
}

// measureFinds measures the detection rate of evaded words, and the false hits.
func measureFinds(ctx context.Context, c *cli.Call, o benchOptions, lists []benchList, paths []string, r *benchResult) error {
	remark(c, "evasions and false hits")
	name, entries := "evaluation list", corpus.List()
	extraEntries, err := builtinList(benchEvaded)
	if err != nil {
		return err
	}
	r.Evaded = fmt.Sprintf("the evaluation list and %d built-in words", benchEvaded)
	if len(paths) > 0 {
		name, entries = lists[0].name, lists[0].entries
		extraEntries = nil
		r.Evaded = name
	}

	f, err := filter.Compile(entries, filter.Options{})
	if err != nil {
		return err
	}
	clean := corpus.Clean(o.Clean, benchSeed)
	r.False = falseResult{List: name, Messages: len(clean), Hits: falseHits(f, clean)}

	entries = slices.Concat(entries, extraEntries)
	if f, err = filter.Compile(entries, filter.Options{}); err != nil {
		return err
	}
	r.Evasions, err = evasions(ctx, f, entries)
	return err
}

// remark reports progress. Errors are ignored, because the result does not depend on it.
func remark(c *cli.Call, format string, args ...any) {
	_, _ = fmt.Fprintf(c.Err, format+"\n", args...)
}
