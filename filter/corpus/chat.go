package corpus

import (
	_ "embed"
	"strings"
	"sync"
)

// chatData has the templates of messages: a section for each kind of message, and
// one for each {name} in the templates.
//
//go:embed data/chat.txt
var chatData string

// chat has the lines of chatData, by section.
var chat = sync.OnceValue(func() map[string][]string { return sections(chatData) })

// sections returns the lines of a data file, by section. A line such as "[english]" begins one.
func sections(data string) map[string][]string {
	sections := map[string][]string{}
	name := ""
	for line := range strings.Lines(data) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			name = strings.Trim(line, "[]")
		default:
			sections[name] = append(sections[name], line)
		}
	}
	return sections
}

// fill appends a template and replaces its placeholders: {zh} and {en} by a common word,
// {n} by a number, and each other {name} by a line of that section.
func fill(dst []byte, r *random, template string) []byte {
	for {
		before, after, found := strings.Cut(template, "{")
		dst = append(dst, before...)
		if !found {
			return dst
		}

		name, rest, closed := strings.Cut(after, "}")
		section := chat()[name]
		switch {
		case !closed:
			panic("corpus: chat.txt: a { without its }: " + template)
		case name == "zh":
			dst = append(dst, chinese().draw(r)...)
		case name == "en":
			dst = append(dst, english().draw(r)...)
		case name == "n":
			dst = append(dst, digits(r, 1, 3)...)
		case len(section) == 0:
			panic("corpus: chat.txt has no section " + name)
		default:
			dst = fill(dst, r, pick(r, section))
		}
		template = rest
	}
}
