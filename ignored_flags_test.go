package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// harmlessCommands destroy nothing, so they may ignore the flags that a release accepted.
var harmlessCommands = []string{
	"bench fanout", "bench idle", "bench publish", "bench storm",
	"fleet diff", "fleet history", "fleet plan",
	"room approve", "room audit", "room export", "room history", "room list", "room review", "room sanctions",
	"room policy diff", "room policy history", "room policy show",
	"room settings", "room show", "room slow", "room trace",
}

// harmlessFlags are the flags that other commands may ignore, because they cannot narrow the action.
var harmlessFlags = map[string][]string{
	"room delete":     {"purge"},
	"room deny":       {"from", "limit", "n", "purge"},
	"room erase":      {"purge"},
	"room mute":       {"from", "limit", "n"},
	"room policy set": {"purge", "reason"},
	"room purge":      {"purge"},
	"room retract":    {"from", "limit", "n", "purge"},
	"room unban":      {"from", "limit", "n"},
	"room unmute":     {"from", "limit", "n"},
}

func TestOnlyHarmlessFlagsAreIgnored(t *testing.T) {
	root := commands()
	for path := range root.All() {
		name := strings.TrimPrefix(path.String(), cli.Program+" ")
		for _, flag := range unusedFlags(path) {
			err := root.Check(commandLine(path, "--"+flag+"=1"))

			refused := errors.As(err, new(*ops.UsageError))
			harmless := slices.Contains(harmlessCommands, name) || slices.Contains(harmlessFlags[name], flag)
			if refused == harmless {
				t.Errorf("%s --%s: refused is %t, want %t: %v", path, flag, refused, !harmless, err)
			}
		}
	}
}

func TestUnusedFlagsAreNeverSuggested(t *testing.T) {
	root := commands()
	for path := range root.All() {
		for _, flag := range unusedFlags(path) {
			err := root.Check(commandLine(path, "--"+flag+"s=1"))
			if strings.Contains(fmt.Sprint(err), "did you mean --"+flag+"?") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestExtraArgumentsAreRefused(t *testing.T) {
	root := commands()
	for path := range root.All() {
		if strings.Contains(path.Command().Args, "...") {
			continue
		}
		if err := root.Check(commandLine(path, "lobby")); err == nil {
			t.Errorf("%s accepts an extra argument", path)
		}
	}
}

// unusedFlags returns the flags that a command parses although its help lacks them, except output formats.
func unusedFlags(path cli.Path) (names []string) {
	shown := path.Flags()
	for _, flag := range path.Accepted() {
		isShown := slices.ContainsFunc(shown, func(other config.Flag) bool { return other.Name == flag.Name })
		if !isShown && flag.Name != "json" && flag.Name != "output" {
			names = append(names, flag.Name)
		}
	}
	return names
}

// commandLine returns the words of a command, a placeholder for each of its arguments, and one more word.
func commandLine(path cli.Path, last string) []string {
	return slices.Concat(strings.Fields(path.String())[1:], strings.Fields(path.Command().Args), []string{last})
}
