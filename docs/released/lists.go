package released

import (
	"errors"
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// Lists are the names of what the version offers, each list sorted. Only that of commands
// is not there; see Commands.
func (t *Tree) Lists() (map[string][]string, error) {
	known := map[string]bool{} // see goNames
	for _, line := range Last("go") {
		if parts := strings.Fields(line); len(parts) > 2 && parts[1] == "type" {
			known[parts[0]+"."+parts[2]] = true
		}
	}
	wire, wrong := t.wire()
	t.texts(func(text string) {
		if between.MatchString(text) {
			wire = append(wire, "name "+text)
		}
	})
	metrics, unread := t.metrics()
	lists := map[string][]string{
		"configuration": t.configuration(), "disk": t.disk(), "environment": t.environment(), "go": t.goNames(known),
		"http": t.routes(), "json": t.json(), "metrics": metrics, "wire": wire,
	}
	for name, lines := range lists {
		slices.Sort(lines)
		lists[name] = slices.Compact(lines)
	}
	return lists, errors.Join(wrong, unread)
}

// json lists the members of what is written and read as JSON: by commands, in files, in
// tokens.
func (t *Tree) json() (lines []string) {
	for _, v := range t.values(jsonCodecs) {
		if !strings.HasPrefix(v.owner, "github.com/") { // types of other modules are not ours to keep stable
			lines = append(lines, v.members(inJSON)...)
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool { // such lines name no member
		return strings.HasSuffix(line, ": anything") || strings.HasSuffix(line, ": * anything") || strings.HasSuffix(line, ": * text")
	})
}

// configuration lists the configuration keys. A key of a process is listed under the name
// of that process. A key of another YAML file is listed under the Go type that holds it.
// The words of wordLists are included.
func (t *Tree) configuration() (lines []string) {
	for _, v := range t.values(yamlCodecs) {
		lines = append(lines, v.members(inYAML)...)
	}
	t.calls(func(s *source, _ *ast.FuncDecl, call *ast.CallExpr, callee *types.Func) {
		if callee == nil || callee.FullName() != module+"/protocol/ops.Load" {
			return
		}
		if process, ok := (&reader{s: s}).text(call.Args[0]); ok {
			lines = append(lines, value{owner: process, of: s.info.TypeOf(call.Args[1])}.members(inYAML)...)
		}
	})
	return append(lines, t.wordLists()...)
}
