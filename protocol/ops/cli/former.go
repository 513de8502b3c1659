package cli

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// A FormerFlag is a flag that a release accepted even on commands that did not use it.
type FormerFlag struct {
	Name   string
	Switch bool // it takes no value
	// Neutral are the values that mean the same as omitting the flag. They are never refused.
	Neutral []string
}

func (c *Command) formerFlags() (flags []config.Flag) {
	for _, former := range c.Former {
		flag := config.Flag{Name: former.Name}
		if !former.Switch {
			flag.Value = "VALUE"
		}
		flags = append(flags, flag)
	}
	return flags
}

// checkFormerFlags refuses, or warns of, each given former flag that is not among the action's own.
func (p Path) checkFormerFlags(call *Call, own []config.Flag, given config.Given) error {
	refused := p.Command().Refused
	for flag, more := range p.Command().RefusedWith {
		if len(given[flag]) > 0 {
			refused = slices.Concat(refused, more)
		}
	}

	for _, former := range p.Command().Former {
		values := given[former.Name]
		if len(values) == 0 || has(own, former.Name) {
			continue
		}

		spelling := "--" + former.Name
		if len(former.Name) == 1 {
			spelling = "-" + former.Name
		}

		hasMeaning := slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(former.Neutral, value) })
		if hasMeaning && slices.Contains(refused, former.Name) {
			return fmt.Errorf("%s cannot be used with this command, so nothing was done; usage: %s", spelling, p.usage())
		}
		call.Warnf("%s has no effect on this command", spelling)
	}
	return nil
}
