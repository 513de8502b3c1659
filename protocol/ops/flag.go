package ops

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// HelpRequested is returned for --help; Text is what to print to standard
// output. The program ends with exit code 0.
type HelpRequested struct{ Text string }

func (*HelpRequested) Error() string { return "help requested" }

// Load is config.Load for a server whose command is not in the tree of package cli.
func Load(name string, cfg any, args, environ []string) (config.Origins, []string, error) {
	origins, rest, err := config.Load(cfg, args, environ)
	return origins, rest, explain(name+" [flags]", "", append(config.Flags(cfg), config.FileFlag), err)
}

// Flags fills opts from the flags of a command that is not in the tree of package cli.
func Flags(usage string, opts any, args []string) ([]string, error) {
	return fill(usage, "", opts, args, config.Set)
}

// LenientFlags is Flags with config.SetLeniently.
func LenientFlags(usage, about string, opts any, args []string) error {
	rest, err := fill(usage, about, opts, args, config.SetLeniently)
	if len(rest) > 0 {
		return Usagef("%q is not a flag; usage: barrage %s", rest[0], usage)
	}
	return err
}

// Unlimited allows any number of Arguments.
const Unlimited = math.MaxInt

// Arguments is Flags for a command that limits the number of its other arguments.
func Arguments(usage string, opts any, args []string, least, most int) ([]string, error) {
	rest, err := Flags(usage, opts, args)
	if err == nil && (len(rest) < least || len(rest) > most) {
		err = Usagef("usage: barrage %s", usage)
	}
	return rest, err
}

func fill(usage, about string, opts any, args []string, set func(any, config.Given) error) ([]string, error) {
	flags := config.Flags(opts)
	given, rest, err := config.Parse(flags, args)
	if err == nil {
		err = set(opts, given)
	}
	if err != nil {
		return nil, explain(usage, about, flags, fmt.Errorf("%w\nusage: barrage %s", err, usage))
	}
	return rest, nil
}

func explain(usage, about string, flags []config.Flag, err error) error {
	if err == nil {
		return nil
	} else if !errors.Is(err, config.ErrHelp) {
		return &UsageError{err}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: barrage %s\n\n%s", usage, about)
	for _, f := range flags {
		fmt.Fprintf(&b, "  %s\n        %s\n", strings.TrimSpace("--"+f.Name+" "+f.Value), f.Help)
	}
	return &HelpRequested{b.String()}
}
