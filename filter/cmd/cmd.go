// Package cmd implements "barrage filter": it makes, checks, tests and rolls out word
// lists.
package cmd

import (
	"strings"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command. Its subcommands are in the order in which an operator needs them.
func Command() *cli.Command {
	return &cli.Command{
		Name: "filter", Summary: "Check, sign and roll out word lists",
		About: "The format of word lists is described in docs/guide/filter.md.",
		Commands: []*cli.Command{
			{
				Name: "key", Summary: "Create a pair of keys for signing word lists",
				Examples: "barrage filter key --out keys",
				Action:   cli.Do(func() keyOptions { return keyOptions{Out: "."} }, key),
			},
			{
				Name: "check", Args: "FILE...", Summary: "Find mistakes in word lists or in a bundle",
				Examples: "barrage filter check words.txt more.txt\nbarrage filter check rules.bundle --pub keys/filter.pub\n" +
					"# Show what the list would hit in your own chat:\nbarrage filter check words.txt --against chat.txt",
				Action: cli.Do(func() checkOptions { return checkOptions{MaxHits: defaultMaxHits, Top: defaultTop} }, check),
			},
			{
				Name: "test", Args: "FILE [TEXT...]", Summary: "Show what a word list or a bundle does with a text",
				About:    "Without a text, it checks each line of standard input.",
				Examples: "barrage filter test words.txt 'some text'\nbarrage filter test rules.bundle -o json < messages.txt",
				Action:   cli.Do(func() testOptions { return testOptions{Severity: filter.MinSeverity} }, test),
			},
			{
				Name: "compile", Args: "LIST...", Summary: "Build a signed bundle from word lists",
				Examples: "barrage filter compile words.txt --key keys/filter.key --out rules.bundle",
				Action:   cli.Do(defaultCompile, compile),
			},
			{
				Name: "show", Args: "BUNDLE", Summary: "Show what a bundle contains",
				Examples: "barrage filter show rules.bundle --pub keys/filter.pub",
				Action:   cli.Do(nil, show),
			},
			{
				Name: "push", Args: "FILE...", Summary: "Roll out a bundle or word lists, and wait until the edges apply them",
				Examples: "# Only report what the new rules would do:\nbarrage filter push rules.bundle --mode report\nbarrage filter push words.txt --key keys/filter.key",
				Action:   cli.Do(func() pushOptions { return pushOptions{Options: operator.Defaults(), Wait: 10 * time.Second} }, push),
			},
			{
				Name: "status", Summary: "Show which rules are in force on which edges",
				Examples: "barrage filter status",
				Action:   cli.Do(operator.Defaults, status),
			},
			{
				Name: "remove", Args: "SET", Summary: "Remove a set of rules from all regions",
				Examples: "barrage filter remove default",
				Action:   cli.Do(operator.Defaults, remove),
			},
			{
				Name: "bench", Args: "[FILE...]", Group: "Research tools", Summary: "Measure the filter's speed, memory and detection rate",
				About:    "Without word lists or a bundle, it measures built-in lists.",
				Examples: "barrage filter bench --words 1000,10000",
				Action:   cli.Do(defaultBench, bench),
			},
		},
	}
}

// asWritten is operator.Printable, but does not double backslashes. They are part of the
// syntax of lists, so words and advice must show them as they are typed.
func asWritten(s string) string {
	return strings.ReplaceAll(operator.Printable(s), `\\`, `\`)
}

// clip shortens a text for display.
func clip(s string, runes int) string {
	n := 0
	for i := range s {
		n++
		if n > runes {
			return s[:i] + "…"
		}
	}
	return s
}
