package released

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	dartExport    = regexp.MustCompile(`(?m)^export '([^']+)'(?:\s+(show|hide)\s([^;]+))?;`)
	dartDirective = regexp.MustCompile(`^(import|library)\b`)
	dartType      = regexp.MustCompile(`^((?:\w+ )*(?:class|enum|mixin|extension|typedef)) (\w+)(.*)`)
	dartWord      = regexp.MustCompile(`\w+`)
)

func dartAPI(t *testing.T) []string { return dartExports(t, os.DirFS("protocol/dart/lib")) }

// dartExports lists what the library barrage.dart exports, as one fact per line. A compatible addition
// only adds lines. Where an addition would break apps, as with a new enum value, a line names the
// complete set after "nothing but", so that the addition changes that line.
func dartExports(t *testing.T, lib fs.FS) (lines []string) {
	library, err := fs.ReadFile(lib, "barrage.dart")
	check(t, err)

	// The groups of a match are the file, the word show or hide if there is one, and the names after it.
	for _, export := range dartExport.FindAllStringSubmatch(string(library), -1) {
		source, err := fs.ReadFile(lib, export[1])
		check(t, err)

		for name, described := range dartFile(t, string(source)) {
			isNamed := slices.Contains(dartList(export[3]), name)
			exported := !isNamed
			if export[2] == "show" {
				exported = isNamed
			}
			if exported && !isPrivate(name) {
				lines = append(lines, described...)
			}
		}
	}

	for _, line := range lines {
		if strings.HasSuffix(line, " get") {
			t.Errorf("%q lacks a type, because it is inferred; declare it", line)
		}
	}
	return lines
}

// dartFile returns the lines of dart.txt that describe each top-level name in a file, by name.
func dartFile(t *testing.T, source string) map[string][]string {
	lines := map[string][]string{}
	subtypes := map[string][]string{}
	var sealed []string

	for _, declaration := range dartDeclarations(dartCode(source)) {
		header := dartHeader(declaration)
		match := dartType.FindStringSubmatch(header)
		switch {
		case dartDirective.MatchString(header):
			continue
		case strings.HasPrefix(header, "part "), strings.HasPrefix(header, "export "):
			t.Fatal("an exported Dart file has parts or exports, which are not read; export each file from barrage.dart")
		case match == nil:
			function := parseDartMember(header)
			lines[function.name] = append(lines[function.name], function.describe("", nil)...)
			continue
		}

		// For "final class A extends B", the groups are "final class", "A" and " extends B".
		kind := match[1]
		name := match[2]
		lines[name] = describeDartType(kind, name, declaration)
		for _, supertype := range dartWord.FindAllString(match[3], -1) {
			subtypes[supertype] = append(subtypes[supertype], name)
		}
		if kind == "sealed class" {
			sealed = append(sealed, name)
		}
	}

	// A switch must cover all subtypes, even private ones. Dart keeps them in the same library.
	for _, name := range sealed {
		lines[name] = append(lines[name], name+": has as cases "+nothingBut(subtypes[name]))
	}
	return lines
}

func describeDartType(kind, name, declaration string) []string {
	if kind == "typedef" {
		return []string{name + ": " + oneLine(declaration)}
	}
	lines := []string{name + ": " + dartHeader(declaration)}
	body := dartBody(declaration)

	if kind == "enum" {
		values, rest, _ := strings.Cut(body, ";")
		body = rest

		var cases []string
		for _, value := range dartList(values) {
			cases = append(cases, dartWord.FindString(value))
		}
		lines = append(lines, name+": has as cases "+nothingBut(cases))
	}

	var members []dartMember
	types := map[string]string{}
	for _, declaration := range dartDeclarations(body) {
		member := parseDartMember(dartHeader(declaration))
		members = append(members, member)
		types[member.name] = member.result
	}

	// The constructors of a class A are named "A" or "A.something". A class without any gets a default one.
	isConstructor := func(m dartMember) bool { return strings.HasPrefix(m.name+".", name+".") }
	if (kind == "class" || kind == "final class") && !slices.ContainsFunc(members, isConstructor) {
		members = append(members, parseDartMember(name+"()"))
	}

	toImplement := map[string]bool{}
	for _, member := range members {
		switch {
		case isPrivate(member.name):
		case isConstructor(member):
			lines = append(lines, member.describe("", types)...)
		default:
			lines = append(lines, member.describe(name+".", types)...)
			toImplement[fmt.Sprintf("%s/%d", member.name, len(member.parameters))] = true
		}
	}

	// Apps implement interfaces, and a new member or parameter would be missing there.
	if strings.Contains(kind, "interface") {
		lines = append(lines, name+": has as members/parameters "+nothingBut(slices.Collect(maps.Keys(toImplement))))
	}
	return lines
}

// isPrivate reports whether any part of a name begins with an underscore, as in "_send" or "Room._internal".
func isPrivate(name string) bool { return strings.Contains("."+name, "._") }

func nothingBut(names []string) string {
	if len(names) == 0 {
		return "nothing"
	}
	return "nothing but " + strings.Join(slices.Sorted(slices.Values(names)), ", ")
}
