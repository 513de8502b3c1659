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
func fromJSON(text string, lines []string) (words map[int][]string, notes []string, err error) {
	found := jsonWords{byLine: map[int][]string{}, groups: map[string]bool{}}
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
			return nil, nil, fmt.Errorf("line %d: the list is JSON, but cannot be read: %w; correct it, or write one word per line", last+1, err)
		}
		if err := found.add(root); err != nil {
			return nil, nil, err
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

	if err := checkGuess(found.guessed, `put them in a field named "word" or "words"`); err != nil {
		return nil, nil, err
	}

	if names := found.unlistedGroups(lines); len(names) > 0 {
		return nil, nil, fmt.Errorf("the list is JSON, but it is not clear whether the names %s are words or categories; "+
			"if they are words, add each on a line after the JSON (jq -r 'keys[]' prints them from the original file); "+
			"if not, extract the arrays with jq '[.[] | arrays[]]', or write one word per line", quoteSome(names))
	}

	return found.byLine, found.notes(), nil
}

// notes say what was read, and what was left out.
func (w *jsonWords) notes() []string {
	if w.valueCount == 0 {
		return nil
	}

	note := "read as JSON: " + human.Count(w.wordCount, "word", "words")
	if len(w.sources) > 0 {
		note += ", from " + clip(strings.Join(w.sources, ", "), 200)
	}
	if len(w.ignored) > 0 {
		note += "; ignored: " + clip(strings.Join(w.ignored, ", "), 200)
	}
	notes := []string{note}

	if len(w.disabled) > 0 {
		notes = append(notes, fmt.Sprintf("warning: %s would be found in spite of the value false; remove the words that are allowed", quoteSome(w.disabled)))
	}
	return notes
}

// unlistedGroups returns the names of groups that may be words, but are not in the list. lines are the list's lines
// outside the JSON.
func (w *jsonWords) unlistedGroups(lines []string) []string {
	names := unknownGroups(w.groupOrder, len(w.groupOrder), w.wordCount)
	if len(names) == 0 {
		return nil
	}

	listed := map[string]bool{}
	for _, line := range lines {
		word, _, _ := strings.Cut(line, "\t")
		listed[strings.TrimSpace(word)] = true
	}
	for _, words := range w.byLine {
		for _, word := range words {
			listed[word] = true
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return listed[name] || listed[markEscaper.Replace(name)] })
}

// allowNames are parts of the names under which lists keep their innocent words.
var allowNames = regexp.MustCompile(`(?i)^(white.?list|allow|except|exclu|ignore|safe|false.?pos|(good|clean)(.?words)?$)`)

// jsonWords finds the words in JSON values.
type jsonWords struct {
	byLine                map[int][]string
	valueCount, wordCount int
	sources               []string // for the note
	guessed               []string // the words that only their position has chosen

	ignored    []string        // for the note: the members whose texts are not used
	disabled   []string        // the words that are names of members with the value false
	groups     map[string]bool // the names of arrays that were taken for groups of words
	groupOrder []string        // the same names, as they occur
}

func (w *jsonWords) addWord(text string, line int) {
	text = strings.Join(strings.Fields(text), " ")
	if text != "" {
		w.byLine[line] = append(w.byLine[line], markEscaper.Replace(text))
		w.wordCount++
	}
}

func (w *jsonWords) noteSource(source string) { w.sources = appendReported(w.sources, source) }

// appendReported appends a text unless it is in the list, or the list is full.
func appendReported(list []string, text string) []string {
	if len(list) >= maxReported || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// noteGroups records the names of arrays of words, unless they hold records.
func (w *jsonWords) noteGroups(arrays []*node) {
	for _, array := range arrays {
		if !w.groups[array.name] && !slices.ContainsFunc(array.children, isRecord) {
			w.groups[array.name] = true
			w.groupOrder = append(w.groupOrder, array.name)
		}
	}
}

// noteIgnored records the members of an object that have text, but are not among those used.
func (w *jsonWords) noteIgnored(n *node, used []*node) {
	if len(used) == len(n.children) {
		return
	}
	for _, c := range n.children {
		if _, hasText := firstString(c); hasText && !slices.Contains(used, c) {
			w.ignored = appendReported(w.ignored, fmt.Sprintf("%q", c.name))
		}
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
				err = w.addRow(element)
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

// addRow takes the first string of an inner array.
func (w *jsonWords) addRow(n *node) error {
	var texts []string
	for _, c := range n.children {
		if c.kind == '"' {
			texts = append(texts, c.text)
		}
	}
	if len(texts) >= manyInOne {
		return fmt.Errorf("line %d: the list is JSON, but it is not clear whether the inner array %s is one row or many words; use one flat array, or write one word per line",
			n.line+1, quoteSample(texts))
	}

	w.noteSource("the first text of each inner array")
	if len(texts) > 1 {
		w.ignored = appendReported(w.ignored, "their other texts")
	}
	if i := slices.IndexFunc(n.children, func(c *node) bool { return c.kind == '"' }); i >= 0 {
		w.guessed = append(w.guessed, n.children[i].text)
		return w.add(n.children[i])
	}
	return nil
}

// addNames takes the names of an object's members. The values are severities, categories or replacements.
func (w *jsonWords) addNames(n *node) {
	w.noteSource("the names of the fields")
	for _, c := range n.children {
		w.addWord(c.name, c.line)
		if c.isFalse {
			w.disabled = append(w.disabled, c.name)
		}
	}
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
	hasNoScalar := func(c *node) bool {
		return !slices.ContainsFunc(c.children, func(v *node) bool { return v.kind != '[' && v.kind != '{' })
	}

	var members []*node
	switch word := wordMember(n); {
	case memberCount == 0:
		return nil
	case !record && len(arrays) >= manyInOne && numericNames < memberCount && holdsOnlyNumbers(arrays):
		// A lexicon with ids or scores: {"a": [17], "b": [4, 9], …}
		w.addNames(n)
		return nil
	case !record && word != nil && len(arrays) >= manyInOne:
		// Among so many arrays, a name such as "profanity" may be just another word or group.
		return unclearArrays(n, names)
	case word != nil && (record || word.kind != '"' || len(arrays) == 0 && memberCount < manyInOne):
		// {"words": ["a", "b"]}, or the record {"word": "a", "level": 2}
		members = []*node{word}
	case record && len(byKind['"']) == 1 && len(arrays) == 0:
		// A record with only one string: {"value": "a", "level": 2}
		members = byKind['"']
		w.guessed = append(w.guessed, members[0].text)
	case record: // ambiguous, and refused below
	case numericNames == memberCount && len(byKind[0]) == 0, len(byKind['{']) == memberCount && slices.ContainsFunc(n.children, isRecord):
		// {"1": "a", "2": "b"}, or {"x": {"word": "a"}, "y": {"word": "b"}}
		members = n.children
		for _, c := range byKind['"'] {
			w.guessed = append(w.guessed, c.text)
		}
	case len(arrays) > 0:
		// {"en": ["a"], "de": ["b"]}
		members = arrays
		if !slices.ContainsFunc(arrays, isAllowList) && !areGroups(arrays) {
			return unclearArrays(n, names)
		}
		w.noteGroups(arrays)
	case len(byKind['{']) == memberCount && haveOwnNames(n.children):
		// {"en": {"a": 2, "b": 3}, "de": {"c": 1}} is refused below.
	case !slices.ContainsFunc(byKind['{'], hasNoScalar) && (!rarelyRepeat(len(texts), len(byKind['"'])) || len(byKind['"']) == 0 || maskedValues == memberCount):
		// The names are the words if the values are not strings, or repeat, or are all masked:
		// {"a": 2, "b": 3}, {"a": "insult", "b": "insult"} or {"ab": "a*"}
		w.addNames(n)
		return nil
	}

	// A member such as "whitelist" contains innocent words, which must not become listed words.
	if len(members) == 0 || slices.ContainsFunc(members, isAllowList) {
		return fmt.Errorf(`line %d: the list is JSON, but it is not clear which field has the words: %q; name that field "word" or "words", or write one word per line`,
			n.line+1, clip(strings.Join(names[:min(memberCount, maxReported)], ", "), 200))
	}

	w.noteIgnored(n, members)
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

// maxGroups is the number of arrays in an object up to which they can be groups of words. With
// more, the names may be the words.
const maxGroups = 100

// wordsPerGroup is the mean number of distinct strings in an array from which they are too many to be labels.
const wordsPerGroup = 5

// languageName matches names such as "en" and "pt-BR".
var languageName = regexp.MustCompile(`^[a-z]{2}([-_][A-Za-z]{2,4})?$`)

// areGroups reports whether there is evidence that arrays hold words, as in {"mild": ["a", "b"], "strong": ["c"]}.
// The same shape can hold the labels of words, as in {"a": ["mild"], "b": ["mild", "old"]}. Labels are few, and repeat.
func areGroups(arrays []*node) bool {
	var texts []string
	for _, array := range arrays {
		if slices.ContainsFunc(array.children, isRecord) {
			return true
		}
		texts = appendFirstStrings(texts, array)
	}

	distinct := countDistinct(texts)
	switch {
	case len(arrays) > maxGroups:
		return false
	case distinct >= wordsPerGroup*len(arrays):
		return true
	case areLanguages(arrays):
		return distinct >= len(arrays)
	}
	return distinct > len(arrays) && rarelyRepeat(distinct, len(texts))
}

func areLanguages(arrays []*node) bool {
	return !slices.ContainsFunc(arrays, func(array *node) bool { return !languageName.MatchString(array.name) })
}

// haveOwnNames reports whether the names inside some objects may be words. The names of fields would repeat
// from one object to the next.
func haveOwnNames(objects []*node) bool {
	var names []string
	for _, object := range objects {
		for _, c := range object.children {
			names = append(names, c.name)
		}
	}
	return len(names) > 1 && rarelyRepeat(countDistinct(names), len(names)) && indexOfName(names, otherNames) < 0
}

// appendFirstStrings appends the first string in each element of an array. An element may itself be a string.
func appendFirstStrings(texts []string, array *node) []string {
	for _, element := range array.children {
		if text, ok := firstString(element); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

func firstString(n *node) (text string, ok bool) {
	for _, c := range n.children {
		if text, ok := firstString(c); ok {
			return text, true
		}
	}
	return n.text, n.kind == '"'
}

// holdsOnlyNumbers reports whether arrays have no string at any depth.
func holdsOnlyNumbers(arrays []*node) bool {
	return !slices.ContainsFunc(arrays, func(array *node) bool {
		_, hasString := firstString(array)
		return hasString
	})
}

func unclearArrays(n *node, names []string) error {
	return fmt.Errorf(`line %d: the list is JSON, but it is not clear whether the words are the names %s or the contents of their arrays; `+
		`extract them with jq 'keys' or jq '[.[] | arrays[]]', or write one word per line`, n.line+1, quoteSample(names))
}

func isRecord(n *node) bool { return n.kind == '{' && wordMember(n) != nil }

func isAllowList(n *node) bool { return allowNames.MatchString(n.name) }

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
