package cmd

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

// tidy converts a file that was saved or exported in another format into an ordinary
// list. It handles separators, quotes, bullets, numbers, several words in one line, tables,
// JSON and YAML. notes say what was removed. Words keep their line numbers, unless a line
// with several words is split.
//
// Only commands that read files of users do this. The result is what gets compiled, so
// edges never have to guess.
func tidy(path string, data []byte) (source []byte, notes []string, err error) {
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
		} else { // the parser reports the lines
			notes = append(notes, "its encoding cannot be told; "+saveAsUTF8)
		}
	default:
		notes = append(notes, "read as "+string(encoding))
	}

	// Exactly two fences mean that the list is one block of code. A third is searched for to rule out more.
	if bytes.Contains(text, []byte("\n```")) && len(fence.FindAllIndex(text, 3)) == 2 {
		text = fence.ReplaceAll(text, nil)
		notes = append(notes, "the Markdown fence is ignored")
	}

	lines := strings.Split(string(text), "\n")
	if err := checkMarkup(lines); err != nil {
		return nil, nil, err
	}

	jsonWordsByLine, jsonNotes, err := fromJSON(string(text), lines)
	if err != nil {
		return nil, nil, err
	}
	notes = append(notes, jsonNotes...)

	s := newDraft(lines)
	yamlNote, err := s.readYAML()
	if err != nil {
		return nil, nil, err
	}

	if yamlNote != "" {
		notes = append(notes, yamlNote)
	} else if note := s.readTable(); note != "" {
		notes = append(notes, note)
	} else {
		// Each step gets the indexes of the lines with words, and returns a note if it changes them.
		s.isSpreadsheet = slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(filepath.Ext(path)))
		steps := []func([]int) string{s.splitLongLines, s.removeBullets, s.removeNumbers, s.removeSeparators, s.removeQuotes, s.keepFirstColumn}
		if s.isSpreadsheet {
			steps = append(steps, s.removeHeader)
		}
		wordLines := s.entries()
		for _, step := range steps {
			if note := step(wordLines); note != "" {
				notes = append(notes, note)
				wordLines = s.entries()
			}
		}
	}

	if err := checkGuess(s.guessed, nameTheColumn); err != nil {
		return nil, nil, err
	}
	if err := s.checkRival(); err != nil {
		return nil, nil, err
	}
	notes = append(notes, s.warnings...)

	s.restoreOptions()
	for i, words := range jsonWordsByLine {
		lines[i] = strings.Join(words, "\n")
	}
	return []byte(strings.Join(lines, "\n")), notes, nil
}

// fence finds the lines around a block of code in Markdown.
var fence = regexp.MustCompile("(?m)^```[a-z]*\r?$")

// saveAsUTF8 is the remedy for a file in an unknown encoding.
const saveAsUTF8 = `save it as UTF-8 (in a spreadsheet: "CSV UTF-8")`

// nearlyAll reports whether n is at least 90 % of all, and at least two.
func nearlyAll(n, all int) bool { return n >= 2 && n*10 >= all*9 }

// separators of words, in several scripts.
const separators = ",;、，；،"

// manyInOne is the number of parts at which a line is read as many words instead of a
// table row.
const manyInOne = 20

// splitLongLines splits lines that contain many words, such as "one, two, three".
func (s *draft) splitLongLines(wordLines []int) string {
	lines := s.lines
	// Never split an exception. A native line, which has options, is considered only if it has a separator.
	wordLines = slices.DeleteFunc(slices.Clone(wordLines), func(i int) bool {
		return s.isException(i) || s.isNative(i) && !strings.ContainsAny(lines[i], separators)
	})

	// Several lines may be the rows of a table, and a line with options may be a phrase.
	// They are split only if they have many parts.
	minParts := 3
	if len(wordLines) > 1 || len(wordLines) == 1 && s.isNative(wordLines[0]) {
		minParts = manyInOne
	}

	splitWords := 0
	for _, i := range wordLines[:min(len(wordLines), manyInOne)] {
		for _, separator := range separators {
			if parts := strings.Split(lines[i], string(separator)); len(parts) >= minParts {
				lines[i] = strings.Join(parts, "\n")
				splitWords += len(parts)
				break
			}
		}
	}

	if splitWords == 0 {
		return ""
	}
	return fmt.Sprintf("%d words in one line were split", splitWords)
}

// markEscaper puts a backslash before characters that have a meaning in a list.
var markEscaper = strings.NewReplacer(`\`, `\\`, "#", `\#`, "%", `\%`, "!", `\!`, "*", `\*`, "|", `\|`, "=", `\=`)

// removeBullets removes the bullet from lines such as "- word".
func (s *draft) removeBullets(wordLines []int) string {
	lines := s.lines
	withBullet, all := s.countFramed(wordLines, func(i int) bool {
		after, _, ok := bullet(lines[i])
		return ok && after != ""
	})
	if !nearlyAll(withBullet, all) {
		return ""
	}

	var mark string
	for _, i := range wordLines {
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

// rowNumber splits a line such as "12. word" into the number, the mark after it, and the word.
var rowNumber = regexp.MustCompile(`^\s*[(（]?(\d+)(?:\s*([.):．）、：]|-\s)\s*|\s+)(\S.*)`)

// removeNumbers removes the numbers of a numbered list. A line such as "12. word", with a mark and a space, is clearly
// numbered. In "12 word" the number could belong to the entry, so it must be one more than the previous number.
func (s *draft) removeNumbers(wordLines []int) string {
	lines := s.lines
	previousNumber := 0
	mark := ""
	spacedOut := 0 // lines with a mark and a space after the number
	numbered, all := s.countFramed(wordLines, func(i int) bool {
		m := rowNumber.FindStringSubmatch(lines[i])
		if m == nil {
			return false
		}

		number, _ := strconv.Atoi(m[1]) // too large: it does not count up
		fits := number == previousNumber+1 && strings.ContainsFunc(m[3], unicode.IsLetter)
		if m[2] != "" && strings.Contains(m[0], m[2]+" ") {
			fits = true
			spacedOut++
		}
		previousNumber = number
		if fits {
			mark = m[2]
		}
		return fits
	})

	// Two lines may count up by chance, so they are enough only if both are clearly numbered.
	if !nearlyAll(numbered, all) || numbered == 2 && spacedOut < 2 {
		return ""
	}

	for _, i := range wordLines {
		// A line with options may have been added by hand. It loses its number only if it has the list's mark.
		if m := rowNumber.FindStringSubmatch(lines[i]); m != nil && (!s.isNative(i) || m[2] == mark) {
			lines[i] = strings.TrimSpace(m[3])
		}
	}
	return "the numbers before the words are ignored"
}

// removeHeader removes the header of a table that has one column.
func (s *draft) removeHeader(wordLines []int) string {
	lines := s.lines
	if len(wordLines) < 2 || s.isNative(wordLines[0]) || indexOfName([]string{strings.TrimSpace(lines[wordLines[0]])}, wordNames) < 0 {
		return ""
	}
	lines[wordLines[0]] = ""
	return fmt.Sprintf("the header on line %d is ignored", wordLines[0]+1)
}

// removeSeparators removes separators at the ends of lines.
func (s *draft) removeSeparators(wordLines []int) string {
	lines := s.lines
	var mark rune
	n, all := s.countFramed(wordLines, func(i int) bool {
		r, _ := utf8.DecodeLastRuneInString(strings.TrimSpace(lines[i]))
		if !strings.ContainsRune(separators, r) {
			return false
		}
		mark = r
		return true
	})

	if n < 2 || !nearlyAll(n+1, all) { // the last word often has none
		return ""
	}

	for _, i := range wordLines {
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

// removeQuotes removes the quotes around the words, if nearly all have them.
func (s *draft) removeQuotes(wordLines []int) string {
	lines := s.lines
	withQuotes, all := s.countFramed(wordLines, func(i int) bool {
		word, ok := unquote(lines[i])
		return ok && !strings.Contains(word, `"`)
	})
	if !nearlyAll(withQuotes, all) {
		return ""
	}

	for _, i := range wordLines {
		lines[i], _ = unquote(lines[i])
	}
	s.wasQuoted = true
	return "quotes around the words are ignored"
}

// keepFirstColumn keeps the first column of a table without a header, with rows such as "word,insult,3".
func (s *draft) keepFirstColumn(wordLines []int) string {
	lines := s.lines
	for _, separator := range separators + "|" {
		var rows []int
		rowsByWidth := map[int]int{}
		sampleByWidth := map[int]string{}
		for _, i := range wordLines {
			hasSeparator := strings.Contains(strings.Trim(lines[i], "| \r"), string(separator)) // | at the ends is a mark
			if s.isException(i) || s.isNative(i) && !hasSeparator {
				continue
			}
			rows = append(rows, i)
			if hasSeparator {
				width := len(cells(lines[i], separator))
				rowsByWidth[width]++
				if !s.isNative(i) { // lines that all have options are phrases
					sampleByWidth[width] = lines[i]
				}
			}
		}

		// It is a table if nearly all rows have the same number of cells, and more than one.
		delete(sampleByWidth, 1)
		for width, model := range sampleByWidth {
			if !nearlyAll(rowsByWidth[width], len(rows)) {
				continue
			}
			if !lastColumnRepeats(lines, rows, separator) {
				s.suspectColumns(rows, separator)
				continue
			}

			var table []row
			for _, i := range wordLines {
				if !s.isPhrase(i, separator, model) {
					r := row{i, i, cells(lines[i], separator)}
					table = append(table, r)
					lines[i] = asEntry(r.cell(0))
				}
			}
			s.guessColumn(row{}, table, 0)
			s.warnOfEmptyCells(table, 0)
			return fmt.Sprintf("only the first of %d columns is used; write severities and categories as options after a tab", width)
		}
	}
	return ""
}

// lastColumnRepeats reports whether the texts in the last column are repeated, numbers or names of groups. That is
// typical of columns with severities and categories, but not of phrases with a comma.
func lastColumnRepeats(lines []string, wordLines []int, separator rune) bool {
	seen := map[string]bool{}
	numbers := 0
	allNamed := true
	for _, i := range wordLines {
		row := cells(lines[i], separator)
		cell := row[len(row)-1]
		seen[cell] = true
		allNamed = allNamed && isGroupName(cell)
		if strings.IndexFunc(cell, func(r rune) bool { return !unicode.IsDigit(r) && r != '.' }) < 0 {
			numbers++
		}
	}
	return allNamed || len(seen)*2 <= len(wordLines) || nearlyAll(numbers, len(wordLines))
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
