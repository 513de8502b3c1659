package released

import (
	"cmp"
	"fmt"
	"strings"
)

// A dartMember is a field, an accessor, a function or a constructor.
type dartMember struct {
	name       string
	result     string // its type, or that of its result; empty: none is declared
	keywords   map[string]bool
	callable   bool
	parameters []dartParameter
}

type dartParameter struct {
	label    string // how callers refer to it: the name of a named parameter, otherwise its position, counted from 1
	name     string
	declared string // its type; empty for "this.x", which has the type of the field x
	required bool
}

// parseDartMember reads headers such as these:
//
//	final String key
//	bool get temporary
//	Future<void> react(String kind, {int count = 1})
func parseDartMember(header string) dartMember {
	signature, parameters, callable := cutParameters(header)
	before, name := cutName(signature)
	m := dartMember{name: name, keywords: map[string]bool{}, callable: callable, parameters: parseDartParameters(parameters)}

	for word := range strings.FieldsSeq(before) {
		switch word {
		case "static", "const", "final", "late", "var", "factory", "get", "set":
			m.keywords[word] = true
		default:
			m.result = oneLine(m.result + " " + word)
		}
	}
	return m
}

// parseDartParameters reads a list such as "String kind, {int count = 1, required this.key}". A group in braces
// (named parameters) or square brackets (optional positional ones) is one item, which the inner loop splits.
func parseDartParameters(code string) (parameters []dartParameter) {
	for _, item := range dartList(code) {
		named := item[0] == '{'
		optional := named || item[0] == '['
		if optional {
			item = item[1 : len(item)-1]
		}

		for _, parameter := range dartList(item) {
			parameter, _, _ = strings.Cut(parameter, " =")
			parameter, required := strings.CutPrefix(parameter, "required ")
			declared, name := cutName(parameter)

			p := dartParameter{name: strings.TrimPrefix(name, "this."), declared: declared, required: required || !optional}
			p.label = fmt.Sprint(len(parameters) + 1)
			if named {
				p.label = p.name
			}
			parameters = append(parameters, p)
		}
	}
	return parameters
}

// describe returns the member's lines for dart.txt, such as "Room.name: get String" for the prefix "Room.".
// A field gets the same lines as its accessors would, so that one may replace the other.
func (m dartMember) describe(prefix string, fieldTypes map[string]string) (lines []string) {
	add := func(fact string) {
		if m.keywords["static"] {
			fact = "static " + fact
		}
		lines = append(lines, prefix+m.name+oneLine(": "+fact))
	}
	if m.keywords["const"] {
		add("const")
	}

	switch {
	case m.keywords["set"]:
		add("set " + m.parameters[0].declared)
	case m.callable:
		if m.result != "" {
			add("returns " + m.result)
		}
		var required []string
		for _, p := range m.parameters {
			add("parameter " + p.label + " " + cmp.Or(p.declared, fieldTypes[p.name]))
			if p.required {
				required = append(required, p.label)
			}
		}
		add("requires " + nothingBut(required))
	default:
		add("get " + m.result)
		if !m.keywords["get"] && !m.keywords["final"] && !m.keywords["const"] {
			add("set " + m.result)
		}
	}
	return lines
}
