package cmd

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/human"
)

// fromJSON takes the JSON values out of lines, and returns their words by line. The other lines
// stay, so a list can have its own entries before and after them.
func fromJSON(text string, lines []string) (words map[int][]string, note string, err error) {
	found := jsonWords{byLine: map[int][]string{}}
	isFirstEntry := true
	// offset is the position of line i in text. The loop's own increment skips the line break.
	for i, offset := 0, 0; i < len(lines); i, offset = i+1, offset+1 {
		line := strings.TrimSpace(lines[i])
		rest := strings.TrimLeft(text[offset:], " \t") // from this line to the end of the file
		offset += len(lines[i])
		if line == "" || line[0] == '#' || line[0] == '%' {
			continue
		}

		hasBracket := line[0] == '[' || line[0] == '{'
		// An entry such as [110] is valid JSON too. So the first line must also have a string, or be as short as "[" or "[]".
		wholeFile := isFirstEntry && hasBracket && json.Valid([]byte(rest)) && (len(line) <= 2 || strings.Contains(line, `"`))
		isFirstEntry = false
		startsValue := wholeFile || hasBracket && jsonStart.MatchString(rest[:min(len(rest), chatSample)])
		if !startsValue {
			continue
		}

		root, last, end, err := readNode(rest, i)
		if after, _, _ := strings.Cut(rest[end:], "\n"); err == nil && strings.Trim(after, " \t\r,;") != "" {
			err = fmt.Errorf("%q follows the value", clip(after, 20))
		}
		if err != nil {
			return nil, "", fmt.Errorf("line %d: the list is JSON, but cannot be read: %w; correct it, or write one word per line", last+1, err)
		}
		if err := found.add(root); err != nil {
			return nil, "", err
		}

		// Empty the lines of the value, and continue after them.
		lines[i] = ""
		for i < last {
			i++
			offset += 1 + len(lines[i])
			lines[i] = ""
		}
		found.valueCount++
	}

	if found.valueCount > 0 {
		note = "read as JSON: " + human.Count(found.wordCount, "word", "words")
	}
	if len(found.sources) > 0 {
		note += ", from " + clip(strings.Join(found.sources, ", "), 200) + "; the rest is ignored"
	}
	return found.byLine, note, nil
}

// allowNames are parts of the names under which lists keep their innocent words.
var allowNames = regexp.MustCompile(`(?i)^(white.?list|allow|except|exclu|ignore|safe|false.?pos)`)

// jsonWords finds the words in JSON values.
type jsonWords struct {
	byLine                map[int][]string
	valueCount, wordCount int
	sources               []string // for the note
}

func (w *jsonWords) addWord(text string, line int) {
	text = strings.Join(strings.Fields(text), " ")
	if text != "" {
		w.byLine[line] = append(w.byLine[line], markEscaper.Replace(text))
		w.wordCount++
	}
}

func (w *jsonWords) noteSource(source string) {
	if len(w.sources) < maxReported && !slices.Contains(w.sources, source) {
		w.sources = append(w.sources, source)
	}
}

func (w *jsonWords) add(n *node) error {
	switch n.kind {
	case '{':
		return w.addObject(n, false)
	case '[':
		for _, element := range n.children {
			var err error
			switch {
			case element.kind == '{':
				err = w.addObject(element, true)
			case element.kind == '[' && len(element.children) > 0: // a row, such as ["word", 3]
				w.noteSource("the first text of each inner array")
				if i := slices.IndexFunc(element.children, func(c *node) bool { return c.kind == '"' }); i >= 0 {
					err = w.add(element.children[i])
				}
			default:
				err = w.add(element)
			}
			if err != nil {
				return err
			}
		}
	default:
		w.addWord(n.text, n.line)
	}
	return nil
}

// addObject finds the words of an object, or returns an error if it is not clear where they are.
// record says that the object is an element of an array.
func (w *jsonWords) addObject(n *node, record bool) error {
	var names []string
	byKind := map[byte][]*node{} // the members by type: '[' arrays, '{' objects, '"' strings, 0 other scalars
	texts := map[string]bool{}   // the distinct strings in the members and their children
	numericNames, maskedValues := 0, 0
	for _, c := range n.children {
		names = append(names, c.name)
		byKind[c.kind] = append(byKind[c.kind], c)
		for _, v := range append([]*node{c}, c.children...) {
			if v.kind == '"' {
				texts[v.text] = true
			}
		}
		if isNumber(c.name) {
			numericNames++
		}
		if strings.Contains(c.text, "*") {
			maskedValues++
		}
	}

	arrays := byKind['[']
	memberCount := len(names)
	isRecord := func(c *node) bool { return c.kind == '{' && wordMember(c) != nil }
	hasNoScalar := func(c *node) bool {
		return !slices.ContainsFunc(c.children, func(v *node) bool { return v.kind != '[' && v.kind != '{' })
	}

	var members []*node
	switch word := wordMember(n); {
	case memberCount == 0:
		return nil
	case word != nil && (record || word.kind != '"' || len(arrays) == 0 && memberCount < manyInOne):
		// {"words": ["a", "b"]}, or the record {"word": "a", "level": 2}
		members = []*node{word}
	case record && len(byKind['"']) == 1 && len(arrays) == 0:
		// A record with only one string: {"value": "a", "level": 2}
		members = byKind['"']
	case record: // ambiguous, and refused below
	case numericNames == memberCount && len(byKind[0]) == 0, len(byKind['{']) == memberCount && slices.ContainsFunc(n.children, isRecord):
		// {"1": "a", "2": "b"}, or {"x": {"word": "a"}, "y": {"word": "b"}}
		members = n.children
	case len(arrays) > 0 && (len(texts) == 0 || len(texts) >= len(arrays) && len(arrays) <= maxGroups):
		// {"en": ["a"], "de": ["b"]}
		members = arrays // words by language or category
	case len(arrays) == 0 && !slices.ContainsFunc(byKind['{'], hasNoScalar) && (len(byKind['"']) == 0 || len(texts) < len(byKind['"']) || maskedValues == memberCount):
		// The names are the words if the values are not strings, or repeat, or are all masked:
		// {"a": 2, "b": 3}, {"a": "insult", "b": "insult"} or {"ab": "a*"}
		w.noteSource("the names of the fields") // the values are severities, categories or replacements
		for _, c := range n.children {
			w.addWord(c.name, c.line)
		}
		return nil
	}

	// A member such as "whitelist" contains innocent words, which must not become listed words.
	if len(members) == 0 || slices.ContainsFunc(members, func(c *node) bool { return allowNames.MatchString(c.name) }) {
		return fmt.Errorf(`line %d: the list is JSON, but it is not clear which field has the words: %q; name that field "word" or "words", or write one word per line`,
			n.line+1, clip(strings.Join(names[:min(memberCount, maxReported)], ", "), 200))
	}

	for _, c := range members {
		if !isNumber(c.name) && c.kind != '{' {
			w.noteSource(fmt.Sprintf("%q", c.name))
		}
		if err := w.add(c); err != nil {
			return err
		}
	}
	return nil
}

// maxGroups is the number of arrays in an object up to which they are groups of words. With
// more, the names may be the words.
const maxGroups = 100

// wordMember returns the member of an object that has one of wordNames, or nil.
func wordMember(n *node) *node {
	names := make([]string, len(n.children))
	for i, c := range n.children {
		if c.kind != 0 {
			names[i] = c.name
		}
	}
	if i := indexOfName(names, wordNames); i >= 0 {
		return n.children[i]
	}
	return nil
}
