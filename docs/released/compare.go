package released

import (
	"embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:embed *.txt
var files embed.FS

// corrections is the file of what was changed on purpose since the last release.
const corrections = "corrections"

// Last is a list as the last release had it.
func Last(list string) []string {
	text, err := files.ReadFile(list + ".txt")
	if err != nil {
		return nil // nothing was written yet
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// Corrected are the lines of a list that are not true any more, on purpose.
func Corrected(list string) (lines []string) {
	for _, line := range Last(corrections) {
		if line, ok := strings.CutPrefix(line, list+" | "); ok {
			lines = append(lines, line)
		}
	}
	return lines
}

// Compare says what of the last release is missing in a list of the present version,
// and what to do about it; "" if nothing is.
func Compare(list string, present []string) string {
	last, corrected := Last(list), Corrected(list)
	gone := missing(last, present)
	var lost, stale strings.Builder
	for _, line := range gone {
		if slices.Contains(corrected, line) {
			continue
		}
		fmt.Fprintf(&lost, "\t%s\n", line)
		if near := nearest(line, present); near != "" {
			fmt.Fprintf(&lost, "\t\tnow there is: %s\n", near)
		}
	}
	for _, line := range corrected {
		if !slices.Contains(gone, line) {
			fmt.Fprintf(&stale, "\t%s | %s\n", list, line)
		}
	}
	problem := ""
	if lost.Len() > 0 {
		problem = fmt.Sprintf("docs/released/%s.txt has lines that are no longer true:\n%sSomebody may use this: bring it back, beside the new names if there are any. "+
			"If it was wrong and had to go, copy each line into docs/released/%s.txt, as %s | LINE, with the reason above it.\n", list, &lost, corrections, list)
	}
	if stale.Len() > 0 {
		problem += fmt.Sprintf("docs/released/%s.txt has lines that correct nothing; remove them:\n%s", corrections, &stale)
	}
	return problem
}

// missing returns the lines of last that present lacks. Lines of the form "owner: member"
// are compared by owner. An owner may be renamed, as long as one present owner has all of
// its members.
func missing(last, present []string) (lines []string) {
	has := map[string]bool{}
	for _, line := range present {
		has[line] = true
		has[strings.Replace(line, " method ", " method *", 1)] = true // a pointer has the methods of its value
	}
	now := byOwner(present)
	for owner, members := range byOwner(last) {
		best := lacking(members, now[owner])
		if owner != "" && now[owner] == nil {
			for _, other := range slices.Sorted(maps.Keys(now)) {
				if left := lacking(members, now[other]); len(left) < len(best) {
					best = left
				}
			}
		}
		for _, m := range best {
			if owner != "" {
				lines = append(lines, owner+": "+m)
			} else if !has[m] {
				lines = append(lines, m)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func byOwner(lines []string) map[string][]string {
	all := map[string][]string{}
	for _, line := range lines {
		owner, member, ok := strings.Cut(line, ": ")
		if !ok || strings.Contains(owner, " const ") { // the value of a constant is no member
			owner, member = "", line
		}
		all[owner] = append(all[owner], member)
	}
	return all
}

func lacking(members, present []string) (left []string) {
	has := map[string]bool{}
	for _, m := range present {
		has[m] = true
	}
	for _, m := range members {
		if !has[m] {
			left = append(left, m)
		}
	}
	return left
}

// nearest returns the present line that describes the same name differently, such as a
// function with a new signature; "" if there is none.
func nearest(line string, present []string) string {
	words := strings.Fields(line)
	if len(words) < 3 {
		return ""
	}
	words = words[:len(words)-1]
	if strings.Contains(line, "(") || strings.Contains(line, " const ") { // the folder, what it is, its name
		words = words[:min(3, len(words))]
	}
	name, _, _ := strings.Cut(strings.Join(words, " "), "(")
	for _, p := range present {
		if rest, ok := strings.CutPrefix(p, name); ok && strings.IndexAny(rest, " (") == 0 {
			return p
		}
	}
	return ""
}
