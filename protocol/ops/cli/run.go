package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

var (
	outputFlag = config.Flag{Name: "output", Short: "o", Value: "FORMAT", Help: "table or json", Default: "table"}
	jsonFlag   = config.Flag{Name: "json"} // the older spelling of -o json
)

// wantsJSON finds -o json in a command line that is not parsed, because it requests help.
var wantsJSON = regexp.MustCompile(`(^| )--?(o|output)[ =]json( |$)`)

// Run runs the command that args name, below c. It returns the command's error unchanged.
func (c *Command) Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	return c.RunWithInput(ctx, args, os.Stdin, stdout, stderr)
}

// RunWithInput is Run with another standard input.
func (c *Command) RunWithInput(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	_, err := c.run(ctx, args, stdin, stdout, stderr)
	return err
}

func (c *Command) run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (Path, error) {
	if len(args) > 0 && args[0] == completeWord {
		return Path{c}, c.complete(args[1:], stdout)
	}

	p, rest, err := c.find(args)
	call := &Call{In: stdin, Out: stdout, Err: stderr, path: p}
	if err == nil {
		err = p.start(ctx, call, rest)
	}

	if errors.Is(err, config.ErrHelp) {
		if wantsJSON.MatchString(strings.Join(args, " ")) {
			call.Warnf("--output json has no effect on the help, which is always text")
		}
		_, err = io.WriteString(stdout, p.Help())
	}
	return p, err
}

// reportTimeout is how long a process waits until its last error has been written.
const reportTimeout = 5 * time.Second

// Main is Run for a process: it prints the error and returns the exit code. That is 1, unless
// the error has a method ExitCode.
func (c *Command) Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	p, err := c.run(ctx, args, os.Stdin, stdout, stderr)
	if err == nil {
		return 0
	}

	// The reader of stderr may have stalled. The process must end anyway, because
	// only then can it be restarted.
	written := make(chan struct{})
	go func() {
		defer close(written)
		for line := range strings.SplitSeq(err.Error(), "\n") {
			_, _ = fmt.Fprintf(stderr, "%s: %s\n", p, line)
		}
		if errors.As(err, new(syntaxError)) {
			_, _ = fmt.Fprintf(stderr, "Run \"%s --help\" for usage.\n", p)
		}
	}()
	select {
	case <-written:
	case <-time.After(reportTimeout):
	}

	var coded interface{ ExitCode() int }
	if errors.As(err, &coded) {
		return coded.ExitCode()
	}
	return 1
}

// A syntaxError is a mistake in the command line that the help explains.
type syntaxError struct{ error }

func (e syntaxError) Unwrap() error { return &ops.UsageError{Err: e.error} }

// find returns the command that args name, and the remaining arguments. Flags may come before
// the name of a subcommand. The word help may come before or after any name.
func (c *Command) find(args []string) (p Path, rest []string, err error) {
	p = Path{c}
	help := false
	for len(args) > 0 && len(p.Command().Commands) > 0 {
		wordIndex := 0
		hasAction := p.Command().Action.run != nil
		if strings.HasPrefix(args[0], "-") {
			wordIndex = p.subcommandAmong(args)
			if wordIndex < 0 {
				break
			}
		}

		switch word := args[wordIndex]; {
		case p.child(word) != nil:
			p = p.child(word)
		case word == "help":
			help = true
		case hasAction && p.Command().Args != "" && !help:
			// The word is not a subcommand, but an argument of this command.
			return p, args, nil
		default:
			return p, nil, p.unknown(word)
		}
		args = slices.Delete(slices.Clone(args), wordIndex, wordIndex+1)
	}

	switch {
	case help || p.Command().Action.run == nil && (len(args) == 0 || slices.Contains(args, "--help") || slices.Contains(args, "-h")):
		return p, nil, config.ErrHelp
	case p.Command().Action.run == nil:
		return p, nil, syntaxError{fmt.Errorf("a command is missing; use %s", oneOf(p.Command().Choices()))}
	}
	return p, args, nil
}

// subcommandAmong returns the index of the first argument that is neither a flag nor the value
// of one, or -1.
func (p Path) subcommandAmong(args []string) int {
	var flags []config.Flag
	for below := range p.Command().All() {
		flags = append(flags, p.extend(below).Accepted()...)
	}

	for i := 0; i < len(args) && args[i] != "--"; i++ {
		name, isFlag := strings.CutPrefix(args[i], "-")
		if !isFlag {
			return i
		}

		name = strings.TrimPrefix(name, "-")
		known := slices.IndexFunc(flags, func(f config.Flag) bool { return f.Name == name || f.Short == name })
		switch {
		case known >= 0 && flags[known].Value != "":
			i++ // skip the flag's value
		case known < 0 && !strings.Contains(name, "=") && p.Command().Action.run != nil:
			return -1 // what follows may be the value of this unknown flag
		}
	}
	return -1
}

// extend returns the full path for a path that begins at p's command.
func (p Path) extend(below Path) Path {
	return append(slices.Clip(p[:len(p)-1]), below...)
}

func (p Path) unknown(word string) error {
	names := p.Command().Choices()
	if similar := config.Nearest(word, names); similar != "" {
		return syntaxError{fmt.Errorf("unknown command %.80q; did you mean %s?", word, similar)}
	}
	for below := range p.Command().All() { // such as "barrage mute"
		if len(below) > 1 && below.Command().Name == word {
			return syntaxError{fmt.Errorf("unknown command %.80q; did you mean \"%s\"?", word, p.extend(below))}
		}
	}
	return syntaxError{fmt.Errorf("unknown command %.80q; use %s", word, oneOf(names))}
}

func oneOf(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// start reads the flags and runs the action.
func (p Path) start(ctx context.Context, call *Call, args []string) error {
	action := p.Command().Action
	if action.refusal != "" {
		return ops.Usagef("%s", action.refusal)
	}
	given, err := p.parse(call, args)
	if err != nil {
		return err
	}

	options := action.options()
	switch {
	case action.server:
		if call.ConfigFile, err = p.Command().ImportEnvFile(call, given); err == nil {
			call.Origins, err = config.Fill(options, given, os.Environ())
		}
		for _, text := range config.Warnings(options, given, os.Environ(), call.Origins) {
			call.Warnf("%s", text)
		}
	case action.lenient:
		err = config.SetLeniently(options, given)
	default:
		given, err = call.withFallbacks(p.Flags(), given)
		if err == nil {
			err = config.Set(options, given)
		}
	}
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	defer call.endProgress()
	return action.run(ctx, call, options)
}

// parse checks a command line. It sets the arguments and the format of call, and returns the flags.
func (p Path) parse(call *Call, args []string) (given config.Given, err error) {
	args = slices.Clone(args)
	for i := 1; i < len(args) && args[i-1] != "--"; i++ {
		if args[i-1] == "-o" && (args[i] == "json" || args[i] == "table") {
			args[i-1] = "--output" // even in a command that was released with -o for a file
		}
	}

	if given, call.Args, err = config.Parse(p.Accepted(), args); err != nil {
		return nil, syntaxError{err}
	}
	if err := p.checkArguments(call.Args); err != nil {
		return nil, syntaxError{err}
	}

	actionFlags := config.Flags(p.Command().Action.options())
	if err := p.chooseFormat(call, actionFlags, given); err != nil {
		return nil, syntaxError{err}
	}
	if err := p.checkFormerFlags(call, actionFlags, given); err != nil {
		return nil, syntaxError{err}
	}

	call.given = given
	call.Ignoref(p.Command().Without, "on this command")
	return given, nil
}

// Check returns the error that a command line would get before its values are read.
func (c *Command) Check(args []string) error {
	p, args, err := c.find(args)
	if err == nil {
		var warnings strings.Builder
		_, err = p.parse(&Call{Err: &warnings, path: p}, args)
		if warnings.Len() > 0 {
			err = errors.New(warnings.String())
		}
	}
	if errors.Is(err, config.ErrHelp) {
		return nil
	}
	return err
}

func (p Path) checkArguments(args []string) error {
	names := strings.Fields(p.Command().Args)
	for i, name := range names {
		if i >= len(args) && !strings.HasPrefix(name, "[") {
			return fmt.Errorf("%s is missing; usage: %s", strings.TrimSuffix(name, "..."), p.usage())
		}
	}
	if len(args) > len(names) && !strings.Contains(p.Command().Args, "...") {
		return fmt.Errorf("unexpected argument %.80q; usage: %s", args[len(names)], p.usage())
	}
	return nil
}

// chooseFormat sets call.JSON from -o and its older spelling --json. actionFlags are the flags that the action defines
// itself. A --json among them is left to the action, and an --output among them may have any value.
func (p Path) chooseFormat(call *Call, actionFlags []config.Flag, given config.Given) error {
	formats := given[outputFlag.Name]
	if !has(actionFlags, jsonFlag.Name) {
		for _, on := range given[jsonFlag.Name] {
			switch strings.ToLower(on) {
			case "true":
				formats = append(formats, "json")
			case "false":
			default:
				return fmt.Errorf("--json: %.80q is neither true nor false", on)
			}
		}
	}

	formats = slices.Compact(formats)
	if len(formats) == 0 {
		return nil
	} else if len(formats) > 1 {
		return fmt.Errorf("the output cannot be both %.80q and %.80q", formats[0], formats[1])
	}

	call.JSON = formats[0] == "json"
	switch {
	case has(actionFlags, outputFlag.Name):
		given[outputFlag.Name] = formats
	case !call.JSON && formats[0] != "table" && formats[0] != "text":
		return fmt.Errorf("--output %.80q: use table or json", formats[0])
	case !call.JSON && p.Command().OnlyJSON:
		call.Warnf("--output %s has no effect on this command, which always prints JSON", formats[0])
	case p.Command().Action.server:
		// For a server, -o chooses the format of the log, where "table" is called "text".
		given["log-format"] = append(given["log-format"], cmp.Or(map[string]string{"table": "text"}[formats[0]], formats[0]))
	}
	return nil
}
