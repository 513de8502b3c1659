package cmd

import (
	"regexp"
	"strings"
)

// A draft is a list whose frame is being removed. The frame is what another format puts around
// the words: bullets, numbers, quotes or other columns. What the author has added in this program's
// format (options, exceptions, comments and directives) does not change how the frame is read.
type draft struct {
	lines   []string       // without options
	options map[int]string // by the index of the line; with their tab, and a comment
	guessed []string       // the cells of a column that only its position has chosen

	isSpreadsheet bool // by the file's extension
	wasQuoted     bool // each line was one text in quotes, so it has no columns

	rival    rival // another column that may have the words instead
	warnings []string
}

// ownOptions splits a line before its options or its comment. If the line is a row of a table with
// tabs between its cells, the options are recognised by their names, such as "severity=".
var ownOptions = regexp.MustCompile(`^([^\t]*)(\t\s*(?:#|[a-z]+=).*)|^(.*?)(\t *(?:severity|action|category|strict|match|language)=.*)`)

// savedDirective finds a directive that a spreadsheet has saved as a row.
var savedDirective = regexp.MustCompile(`^(?:"(%(?:list|name|language|license|match|default) [^"]*)"[,;\t]*|(%.*?)[,;]+)\r?$`)

func newDraft(lines []string) *draft {
	s := &draft{lines: lines, options: map[int]string{}}
	for i, line := range lines {
		line = strings.TrimPrefix(line, "\ufeff") // of a file that was appended to another
		lines[i] = line
		if strings.HasPrefix(line, "%") || strings.HasPrefix(line, `"%`) {
			lines[i] = savedDirective.ReplaceAllString(line, "$1$2")
		}

		if !strings.Contains(line, "\t") || !isEntry(lines[i]) {
			continue
		}
		if m := ownOptions.FindStringSubmatch(line); m != nil {
			// Only one alternative of the expression matches. The groups of the other are empty.
			lines[i] = m[1] + m[3]
			s.options[i] = m[2] + m[4]
		}
	}
	return s
}

// restoreOptions puts the options back, after each word that a line has become.
func (s *draft) restoreOptions() {
	for i, options := range s.options {
		s.lines[i] = strings.ReplaceAll(strings.TrimRight(s.lines[i], "\n"), "\n", options+"\n") + options
	}
}

func isEntry(line string) bool {
	line = strings.TrimSpace(line)
	return line != "" && line[0] != '#' && line[0] != '%'
}

// entries returns the indexes of the lines that contain words, and no tab.
func (s *draft) entries() (places []int) {
	for i, line := range s.lines {
		if isEntry(line) && !strings.Contains(strings.TrimSpace(line), "\t") {
			places = append(places, i)
		}
	}
	return places
}

func (s *draft) isException(i int) bool { return strings.HasPrefix(strings.TrimSpace(s.lines[i]), "!") }

// isNative reports whether a line uses this program's own syntax. Such a line may lack the frame.
func (s *draft) isNative(i int) bool { return s.options[i] != "" || s.isException(i) }

// countFramed returns how many lines have a frame, and how many are expected to have it. Native lines
// without the frame are not expected to, provided that at least one line that is not native has it.
func (s *draft) countFramed(wordLines []int, hasFrame func(i int) bool) (framed, expected int) {
	nativeWithoutFrame := 0
	otherHasFrame := false
	for _, i := range wordLines {
		if hasFrame(i) {
			framed++
			otherHasFrame = otherHasFrame || !s.isNative(i)
		} else if s.isNative(i) {
			nativeWithoutFrame++
		}
	}

	if !otherHasFrame {
		return framed, len(wordLines)
	}
	return framed, len(wordLines) - nativeWithoutFrame
}

// isPhrase reports whether a line is an exception that does not look like model, a row of the table.
// Among rows such as "word,3", the comma of "!well, well" is part of the phrase.
func (s *draft) isPhrase(i int, separator rune, model string) bool {
	if !s.isException(i) {
		return false
	}

	spaced := string(separator) + " "
	otherWidth := len(cells(s.lines[i], separator)) != len(cells(model, separator))
	otherSpacing := strings.Contains(s.lines[i], spaced) && !strings.Contains(model, spaced)
	return otherWidth || otherSpacing
}
