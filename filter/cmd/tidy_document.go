package cmd

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Markup and YAML are recognised by the structure of the whole file. A few lines that resemble them are ordinary entries,
// and so is every line with options.

var (
	declaration = regexp.MustCompile(`(?i)^<(!doctype\s|\?xml\s)`)
	opensTag    = regexp.MustCompile(`^<(\pL|!--)`)
	endsWithTag = regexp.MustCompile(`(</[\pL\d:_-]+|/)>$`)
	endTag      = regexp.MustCompile(`</[\pL\d:_-]+>|/>`)
)

// keepAsWritten is the remedy for entries that only resemble another format.
const keepAsWritten = "if the lines are entries as they stand, give each an option after a tab, such as severity=1"

// checkMarkup refuses HTML and XML, in which nothing says where the words are.
func checkMarkup(lines []string) error {
	first, last := -1, -1
	declared := -1
	endTags := 0
	for i, line := range lines {
		if !isEntry(line) || strings.Contains(line, "\t") && ownOptions.MatchString(line) {
			continue
		}

		if first < 0 {
			first = i
		}
		last = i
		if declared < 0 && declaration.MatchString(strings.TrimSpace(line)) {
			declared = i
		}
		if endTags < 2 && strings.Contains(line, ">") {
			endTags += len(endTag.FindAllStringIndex(line, 2))
		}
	}

	start := first
	switch {
	case declared >= 0 && (declared == first || endTags >= 2):
		start = declared // the document may have been appended to a list
	case endTags >= 2 && opensTag.MatchString(strings.TrimSpace(lines[first])) && endsWithTag.MatchString(strings.TrimSpace(lines[last])):
	default:
		return nil
	}
	return fmt.Errorf("line %d: %q begins a web page or XML, not a list; download the raw file (on GitHub: Raw), or write one word per line; %s",
		start+1, clip(strings.TrimSpace(lines[start]), 40), keepAsWritten)
}

var (
	// yamlKey splits a line such as "words:" or "name: mine" into the key and its value.
	yamlKey = regexp.MustCompile(`^\s*["']?([\pL\d_][^:"']*)["']?:(?:\s+#.*|\s+(\S.*?))?\s*$`)
	// yamlItem matches an item that is a text, in double quotes, in single quotes or without any. A comment may follow.
	yamlItem = regexp.MustCompile(`^(?:("(?:[^"\\]|\\.)*")|'((?:[^']|'')*)'|([^"'\[{].*?))(?:\s+#.*)?$`)
)

// isYAML reports whether most lines are keys, items or indented, and items follow a key or the document's start.
// Without items, nearly all must be, starting with a key.
func (s *draft) isYAML(wordLines []int) bool {
	shaped, all := 0, 0
	hasItems, afterKey, startsWithKey := false, false, false
	for _, i := range wordLines {
		line := s.lines[i]
		_, _, isItem := bullet(line)
		if isYAMLMarker(line) {
			afterKey = afterKey || all == 0
			continue
		}
		if s.isNative(i) && !isItem {
			continue
		}

		// A line such as "1: zounds" is numbered.
		isKey := strings.Contains(line, ":") && yamlKey.MatchString(line) && !rowNumber.MatchString(line)
		if all == 0 && isKey {
			if strings.HasPrefix(yamlKey.FindStringSubmatch(line)[2], "[") && len(wordLines) <= 2 {
				return true // words: [zounds, egad]
			}
			startsWithKey = true
		}

		all++
		if isKey || isItem || line[0] == ' ' || line[0] == ']' {
			shaped++
		}
		hasItems = hasItems || afterKey && isItem
		afterKey = isKey
	}
	return hasItems && shaped*2 > all || startsWithKey && nearlyAll(shaped, all)
}

func isYAMLMarker(line string) bool {
	line = strings.TrimSpace(line)
	return line == "---" || line == "..."
}

// readYAML reads sequences of texts under keys, and refuses other YAML. It returns a note for the user, or "" if the
// lines are not YAML. For example:
//
//	name: mine
//	words:
//	  - zounds
func (s *draft) readYAML() (note string, err error) {
	wordLines := s.entries()
	if !s.isYAML(wordLines) {
		return "", nil
	}

	var keys, groups []string
	itemCount := 0
	for _, i := range wordLines {
		line := s.lines[i]
		item, _, isItem := bullet(line)
		key := yamlKey.FindStringSubmatch(line)
		switch {
		case isYAMLMarker(line):
			s.lines[i] = ""
		case isItem:
			word, ok := yamlText(item)
			if !ok {
				return "", unclearYAML(i, line)
			}
			if len(keys) > 0 {
				groups = slices.Compact(append(groups, keys[len(keys)-1]))
			}
			s.lines[i] = asEntry(word)
			itemCount++
		case s.isNative(i): // an entry that was added to the file
		case key != nil && allowNames.MatchString(key[1]):
			return "", fmt.Errorf("line %d: the list is YAML, and %q may have allowed words; remove that key, and write each as an exception (!word)", i+1, clip(key[1], 40))
		case key != nil && (key[2] == "" || !isGroupName(key[1]) && !strings.ContainsAny(key[2][:1], "[{|>")):
			// It has items, or a value that cannot be the words, as in "version: 2".
			keys = append(keys, key[1])
			s.lines[i] = ""
		case key != nil || line[0] == ' ':
			return "", unclearYAML(i, line)
		}
	}

	if itemCount == 0 || len(unknownGroups(groups, len(groups), itemCount)) > 0 {
		return "", fmt.Errorf(`the list is YAML, but it is not clear whether the words are the keys %s or their values; `+
			`put them under the key "words", or write one word per line; %s`, quoteSample(keys), keepAsWritten)
	}

	note = "read as YAML"
	if len(groups) > 0 {
		note += ": the items of " + quoteSome(groups)
	}
	if ignored := slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(groups, key) }); len(ignored) > 0 {
		note += "; ignored: " + quoteSome(ignored)
	}
	return note, nil
}

// yamlText returns the text of an item. ok is false if the item is something else, such as a record.
func yamlText(item string) (text string, ok bool) {
	m := yamlItem.FindStringSubmatch(item)
	switch {
	case m == nil:
		return "", false
	case m[1] != "":
		text, err := strconv.Unquote(m[1])
		return text, err == nil
	case m[3] != "":
		return m[3], !yamlKey.MatchString(m[3]) && !strings.HasPrefix(m[3], "- ")
	}
	return strings.ReplaceAll(m[2], "''", "'"), true
}

func unclearYAML(index int, line string) error {
	return fmt.Errorf(`line %d: the list is YAML, but %q is not a plain item; write "- word" under the key "words", or write one word per line; %s`,
		index+1, clip(strings.TrimSpace(line), 40), keepAsWritten)
}
