package cmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol/ops/textfile"
)

// tidy converts a file that was saved or exported in another format into an ordinary
// list. It handles separators, quotes, bullets, columns, several words in one line, and
// JSON arrays. notes say what was removed. Words keep their line numbers, unless a line
// with several words is split.
//
// Only commands that read files of users do this. The result is what gets compiled, so
// edges never have to guess.
func tidy(data []byte) (source []byte, notes []string, err error) {
	if advice := textfile.Foreign(data); advice != "" {
		return nil, nil, errors.New(advice)
	}
	text, encoding, err := textfile.Decode(data)
	if err != nil {
		return nil, nil, err
	}
	switch encoding {
	case textfile.UTF8:
	case textfile.Unknown:
		if decoded, name := textfile.CodePage(text); name != "" {
			text = decoded
			notes = append(notes, "read as "+name)
		} // otherwise the parser reports the invalid byte
	default:
		notes = append(notes, "read as "+string(encoding))
	}
	lines := strings.Split(string(text), "\n")
	words := entryLines(lines)
	for _, step := range []func([]string, []int) string{allInOne, bulleted, separated, quoted, columned} {
		if note := step(lines, words); note != "" {
			notes = append(notes, note)
			words = entryLines(lines)
		}
	}
	return []byte(strings.Join(lines, "\n")), notes, nil
}

// entryLines returns the indexes of the lines that hold words. It leaves out lines with a
// tab: they have options after it, so they are in this program's format already.
func entryLines(lines []string) (places []int) {
	for i, line := range lines {
		if trimmed := strings.TrimSpace(line); trimmed != "" && trimmed[0] != '#' && trimmed[0] != '%' && !strings.Contains(trimmed, "\t") {
			places = append(places, i)
		}
	}
	return places
}

// nearly says whether n is almost all of the lines, and at least two.
func nearly(n, all int) bool { return n >= 2 && n*10 >= all*9 }

// separators of words, in several scripts.
const separators = ",;、，；،"

// manyInOne is the number of parts at which a line is read as many words instead of a
// table row.
const manyInOne = 20

// allInOne splits lines that hold many words.
func allInOne(lines []string, words []int) string {
	least := 3 // parts in a line; if there are several lines, they may be the rows of a table
	if len(words) > 1 {
		least = manyInOne
	}
	parted := 0
	for _, i := range words[:min(len(words), manyInOne)] {
		var list []string
		if json.Unmarshal([]byte(lines[i]), &list) == nil && len(list) > 0 {
			for k := range list {
				list[k] = marked.Replace(list[k])
			}
			lines[i] = strings.Join(list, "\n")
			parted += len(list)
			continue
		}
		for _, separator := range separators {
			if parts := strings.Split(lines[i], string(separator)); len(parts) >= least {
				lines[i] = strings.Join(parts, "\n")
				parted += len(parts)
				break
			}
		}
	}
	if parted == 0 {
		return ""
	}
	return fmt.Sprintf("%d words in one line were split", parted)
}

// marked puts a backslash before characters that have a meaning in a list.
var marked = strings.NewReplacer(`\`, `\\`, "#", `\#`, "%", `\%`, "!", `\!`, "*", `\*`, "|", `\|`, "=", `\=`)

func bulleted(lines []string, words []int) string {
	n := 0
	for _, i := range words {
		if after, _, ok := bullet(lines[i]); ok && after != "" {
			n++
		}
	}
	if !nearly(n, len(words)) {
		return ""
	}
	var mark string
	for _, i := range words {
		if after, m, ok := bullet(lines[i]); ok {
			lines[i], mark = after, m
		}
	}
	return fmt.Sprintf("%q before the words is ignored", mark)
}

func bullet(line string) (after, mark string, ok bool) {
	line = strings.TrimSpace(line)
	for _, m := range []string{"- ", "* ", "• ", "– ", "· "} {
		if after, ok = strings.CutPrefix(line, m); ok {
			return strings.TrimSpace(after), strings.TrimSpace(m), true
		}
	}
	return line, "", false
}

// separated removes separators at the ends of lines.
func separated(lines []string, words []int) string {
	n, mark := 0, rune(0)
	for _, i := range words {
		if r, _ := utf8.DecodeLastRuneInString(strings.TrimSpace(lines[i])); strings.ContainsRune(separators, r) {
			n, mark = n+1, r
		}
	}
	if n < 2 || !nearly(n+1, len(words)) { // the last word often has none
		return ""
	}
	for _, i := range words {
		lines[i] = strings.TrimRight(lines[i], separators+" \r")
	}
	return fmt.Sprintf("%q after %d words is ignored", mark, n)
}

// quotes maps opening quotes to closing ones.
var quotes = map[rune]rune{'"': '"', '\'': '\'', '“': '”', '„': '“', '‘': '’', '«': '»', '「': '」', '`': '`'}

// unquote removes the quotes around a cell.
func unquote(cell string) (string, bool) {
	cell = strings.TrimSpace(cell)
	first, size := utf8.DecodeRuneInString(cell)
	last, end := utf8.DecodeLastRuneInString(cell)
	if closes, ok := quotes[first]; !ok || closes != last || len(cell) < size+end {
		return cell, false
	}
	return cell[size : len(cell)-end], true
}

func quoted(lines []string, words []int) string {
	n := 0
	for _, i := range words {
		if word, ok := unquote(lines[i]); ok && !strings.ContainsAny(word, `"`) {
			n++
		}
	}
	if !nearly(n, len(words)) {
		return ""
	}
	for _, i := range words {
		lines[i], _ = unquote(lines[i])
	}
	return "quotes around the words are ignored"
}

// columned keeps the first column of a table.
func columned(lines []string, words []int) string {
	for _, separator := range separators + "|" {
		counts := map[int]int{}
		for _, i := range words {
			counts[strings.Count(lines[i], string(separator))]++
		}
		delete(counts, 0)
		for marks, n := range counts {
			if !nearly(n, len(words)) || !lastColumnRepeats(lines, words, separator) {
				continue
			}
			for _, i := range words {
				first, _, _ := strings.Cut(lines[i], string(separator))
				lines[i], _ = unquote(first)
			}
			return fmt.Sprintf("only the first of %d columns is used; write severities and categories as options after a tab", marks+1)
		}
	}
	return ""
}

// lastColumnRepeats says whether the texts in the last column are repeated or numbers. That is
// typical of columns with severities and categories, but not of phrases with a comma.
func lastColumnRepeats(lines []string, words []int, separator rune) bool {
	seen, numbers := map[string]bool{}, 0
	for _, i := range words {
		cell := strings.TrimSpace(lines[i][strings.LastIndex(lines[i], string(separator))+utf8.RuneLen(separator):])
		seen[cell] = true
		if strings.IndexFunc(cell, func(r rune) bool { return !unicode.IsDigit(r) && r != '.' }) < 0 {
			numbers++
		}
	}
	return len(seen)*2 <= len(words) || nearly(numbers, len(words))
}

// plainEnds are characters that are probably not part of a word if they are at its ends.
const plainEnds = separators + `"'“”„‘’«»` + "`()[]{}:"

// withoutPlainEnds returns a word without such characters at its ends, or "" if it has none.
func withoutPlainEnds(word string) string {
	if inner := strings.Trim(word, plainEnds); inner != word && strings.ContainsFunc(inner, unicode.IsLetter) {
		return inner
	}
	return ""
}
