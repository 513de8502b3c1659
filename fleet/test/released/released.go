// Package released checks that the program still offers what its releases offered. The text
// files in docs/released list those promises, and the README there is the manual. It asks the
// program for the same lists, and compares.
package released

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

const (
	module = "github.com/barrage-im/barrage"
	// folder contains the lists. Paths are relative to the repository's root, where the test runs.
	folder = "docs/released"
	// corrections is the list of what was changed on purpose since the last release.
	corrections = "corrections"
)

// A Program runs the commands of barrage in this process.
type Program struct{ Root *cli.Command }

// Check fails for every line of a list that is no longer true. With write, it then replaces
// the lists by what the program offers now, unless a check has failed.
func Check(t *testing.T, p Program, write bool) {
	candidates := structs(t)
	written := map[string][]string{}
	for name, collect := range map[string]func(*testing.T) []string{
		"chart":         chartValues,
		"commands":      p.commands,
		"configuration": func(t *testing.T) []string { return inYAML.shapes(read(t, "configuration"), candidates) },
		"dart":          dartAPI,
		"disk":          p.disk,
		"go":            goPackages,
		"http":          p.routes,
		"json":          func(t *testing.T) []string { return inJSON.shapes(read(t, "json"), candidates) },
		"kotlin":        kotlinAPI,
		"levels":        levels,
		"metrics":       p.metrics,
		"output":        p.outputs,
		"source":        inSource,
		"wire":          func(*testing.T) []string { return wire() },
	} {
		t.Run(name, func(t *testing.T) {
			promised := read(t, name)
			present := collect(t)
			if len(promised) == 0 {
				t.Fatalf("%s/%s.txt is empty", folder, name)
			}
			for _, problem := range compare(name, promised, present, read(t, corrections)) {
				t.Error(problem)
			}
			written[name] = present
		})
	}

	t.Run("word lists", func(t *testing.T) { p.must(t, "filter", "check", filepath.Join(folder, "words.list")) })

	if !write || t.Failed() {
		return
	}
	for name, lines := range written {
		slices.Sort(lines)
		save(t, name, slices.Compact(lines))
	}
	save(t, corrections, []string{"# What was changed on purpose since the last release: the reason, then its lines as LIST | LINE."})
}

func read(t *testing.T, list string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(folder, list+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
}

func save(t *testing.T, list string, lines []string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(folder, list+".txt"), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// compare describes the promised lines that are neither present nor corrected, and the
// corrections that correct nothing.
func compare(list string, promised, present, corrected []string) (problems []string) {
	has := map[string]bool{}
	for _, line := range present {
		has[line] = true
	}

	var lost []string
	for _, line := range promised {
		if !has[line] && !slices.Contains(corrected, list+" | "+line) {
			lost = append(lost, line)
		}
	}
	if len(lost) > 0 {
		problems = append(problems, fmt.Sprintf("%s/%s.txt has lines that are no longer true:\n\t%s\n"+
			"Somebody may use this: bring it back, beside the new names if there are any. See %[1]s/README.md.", folder, list, strings.Join(lost, "\n\t")))
	}

	for _, correction := range corrected {
		if line, ok := strings.CutPrefix(correction, list+" | "); ok && (has[line] || !slices.Contains(promised, line)) {
			problems = append(problems, fmt.Sprintf("%s/%s.txt has a line that corrects nothing; remove it:\n\t%s", folder, corrections, correction))
		}
	}
	return problems
}

// bestFit returns the current lines of a list whose lines are "title: member". All members of a title must be
// in one place, such as a type or a file. That place may be renamed, so it is recognised by its members.
//
// places is called with a title's promised members, and returns the members of each candidate place. bestFit picks
// the candidate with the most promised members, or the smallest one in a tie, and returns a line for each of its members.
func bestFit(promised []string, places func(wanted []string) [][]string) (lines []string) {
	for title, wanted := range byTitle(promised) {
		var best []string
		highest := 0
		for _, members := range places(wanted) {
			found := 0
			for _, m := range wanted {
				if slices.Contains(members, m) {
					found++
				}
			}
			if found > highest || found == highest && len(members) < len(best) {
				best = members
				highest = found
			}
		}

		for _, m := range best {
			lines = append(lines, title+": "+m)
		}
	}
	return lines
}

func byTitle(lines []string) map[string][]string {
	members := map[string][]string{}
	for _, line := range lines {
		title, member, _ := strings.Cut(line, ": ")
		members[title] = append(members[title], member)
	}
	return members
}
