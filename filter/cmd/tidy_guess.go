package cmd

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/barrage-im/barrage/filter"
)

// sampleWords is the number of words that a note or an error shows.
const sampleWords = 5

// checkGuess refuses words that were chosen only by their position, if they repeat as categories do.
// remedy says how to name the right position.
func checkGuess(words []string, remedy string) error {
	if len(words) < 2 || countDistinct(words)*2 > len(words) {
		return nil
	}
	return fmt.Errorf("it is not clear where the words are: %s repeat, as categories do; %s, or write one word per line", quoteSample(words), remedy)
}

// nameTheColumn is the remedy for a table whose words have no clear place.
const nameTheColumn = `add a header that names their column "word"`

// minSpacedRows is the number of lines such as "one, two" from which they cannot all be phrases by chance.
const minSpacedRows = 10

// plainWords matches one or two words. Descriptions, times, ids and masked replacements do not match.
var plainWords = regexp.MustCompile(`^[\pL\pM'’-]+( [\pL\pM'’-]+)?$`)

// A rival is a column that looks as much like words as the one that was chosen by its position.
type rival struct {
	column int
	words  []string // empty if there is no such column
}

// guessColumn records that only its position has chosen a column, and looks for a rival. header may be empty.
func (s *draft) guessColumn(header row, rows []row, chosen int) {
	// Forget what another separator has suggested.
	s.guessed = nil
	s.rival = rival{}

	width := 0
	for _, r := range rows {
		width = max(width, len(r.cells))
		if cell := r.cell(chosen); cell != "" {
			s.guessed = append(s.guessed, cell)
		}
	}

	for column := range min(width, manyInOne) {
		if column == chosen || indexOfName([]string{header.cell(column)}, otherNames) >= 0 {
			continue
		}

		var words []string
		for _, r := range rows {
			if cell := r.cell(column); plainWords.MatchString(cell) {
				words = append(words, cell)
			}
		}
		if rarelyRepeat(countDistinct(words), len(rows)) && slices.ContainsFunc(words, func(word string) bool { return !isGroupName(word) }) {
			s.rival = rival{column, words}
			return
		}
	}
}

// suspectColumns records the second column as a rival of the first, in lines that all have the same number of separators.
// A few lines that are punctuated like prose, such as "well, well", are phrases.
func (s *draft) suspectColumns(rows []int, separator rune) {
	isProse := !strings.ContainsRune(",;|", separator) || // the separators of other scripts need no space
		!slices.ContainsFunc(rows, func(i int) bool { return !strings.Contains(s.lines[i], string(separator)+" ") })
	if s.wasQuoted || isProse && len(rows) < minSpacedRows && !s.isSpreadsheet {
		return
	}

	s.rival = rival{column: 1}
	s.guessed = nil
	for _, i := range rows {
		r := row{cells: cells(s.lines[i], separator)}
		s.guessed = append(s.guessed, r.cell(0))
		s.rival.words = append(s.rival.words, r.cell(1))
	}

	// Numbers such as 1,000 and emoticons such as ;-) have no columns.
	if !slices.ContainsFunc(s.guessed, hasLetter) && !slices.ContainsFunc(s.rival.words, hasLetter) {
		s.rival = rival{}
		s.guessed = nil
	}
}

func hasLetter(text string) bool { return strings.ContainsFunc(text, unicode.IsLetter) }

// checkRival refuses a table with two columns that could have the words.
func (s *draft) checkRival() error {
	if len(s.rival.words) == 0 {
		return nil
	}
	return fmt.Errorf("it is not clear whether the words are %s, or %s in column %d; %s, or write one word per line; %s",
		quoteSample(s.guessed), quoteSample(s.rival.words), s.rival.column+1, nameTheColumn, keepAsWritten)
}

// groupNames matches the usual names of whole lists, of categories and of severities, in lower case and without gaps.
var groupNames = regexp.MustCompile(`^(word|list|data|items|entries|values|rows|records|results?|bad|banned|blocked|forbidden|block|deny|` +
	`mild|moderate|medium|strong|severe|low|high|general|other|(level|tier|severity)\d|` +
	`(insult|slur|swear|curse|threat|ad|drug|scam)s?|spam|abuse|hate|racism|sexual|adult|violence|politics|gambling|offensive|` +
	`english|german|french|spanish|portuguese|russian|arabic|chinese|japanese|korean|` +
	`profane|dirty|sensitive|censored|filtered)(words|wordlist|list)?$`)

// isGroupName reports whether a name is evidence that it labels words, instead of being one.
func isGroupName(name string) bool {
	return isNumber(name) || languageName.MatchString(name) || indexOfName([]string{name}, wordNames) == 0 ||
		groupNames.MatchString(strings.ToLower(nameGaps.Replace(name)))
}

// unknownGroups returns those of names that may be words. No shape tells categories, as in {"mild": ["a", "b"]}, from words
// with their variants, as in {"a": ["aa", "4"]}. Only the name does, unless a file has a single group with many words.
func unknownGroups(names []string, groupCount, wordCount int) []string {
	if groupCount == 1 && wordCount >= manyInOne {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names), isGroupName)
}

// rarelyRepeat reports whether more than three quarters of some texts are distinct.
func rarelyRepeat(distinct, all int) bool { return distinct*4 > all*3 }

func countDistinct(words []string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(words))))
}

// quoteSample returns the first few words, in quotes.
func quoteSample(words []string) string {
	var quoted []string
	for _, word := range words[:min(len(words), sampleWords)] {
		quoted = append(quoted, fmt.Sprintf("%q", clip(word, 40)))
	}
	return strings.Join(quoted, ", ")
}

// quoteSome is like quoteSample, but also counts the other words.
func quoteSome(words []string) string {
	if len(words) <= sampleWords {
		return quoteSample(words)
	}
	return fmt.Sprintf("%s and %d more", quoteSample(words), len(words)-sampleWords)
}

// writeSamples prints the first words of each list, so that the user can see whether the file was understood.
func (s *set) writeSamples(w io.Writer) error {
	for i, l := range s.lists {
		if len(l.Entries) == 0 {
			continue
		}
		if _, err := fmt.Fprintln(w, asWritten(s.files[i]+": the list begins with "+quoteSample(firstWords(l)))); err != nil {
			return err
		}
	}
	return nil
}

// firstWords returns the words of the first few entries. An exception keeps its mark.
func firstWords(l *filter.List) (words []string) {
	for _, e := range l.Entries[:min(len(l.Entries), sampleWords)] {
		if e.Allow {
			e.Word = "!" + e.Word
		}
		words = append(words, e.Word)
	}
	return words
}
