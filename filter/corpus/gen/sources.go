package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// names are jieba's parts of speech for persons, organisations and brands. A public
// corpus should not say anything about them.
var names = map[string]bool{"nr": true, "nrt": true, "nrfg": true, "nt": true, "nz": true}

// Single characters with the tag zg have an invented frequency. They are left out unless
// their frequency is high.
const frequentCharacter = 5000

// readChinese reads jieba's dictionary. A line has a word, its count and its part of speech: "苹果 1334 n".
func readChinese(path string, leaveOut rules) ([]entry, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	var words []entry
	sum := 0.0
	for line := range strings.Lines(string(source)) {
		f := strings.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("%s: %q does not have three fields", path, line)
		}
		count, err := strconv.ParseFloat(f[1], 64)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		sum += count

		word, partOfSpeech := f[0], f[2]
		if partOfSpeech == "zg" && count < frequentCharacter {
			continue
		}
		if names[partOfSpeech] || !isHan(word) || utf8.RuneCountInString(word) > 6 || leaveOut.leaveOut(word) {
			continue
		}
		words = append(words, entry{word, count})
	}

	for i := range words {
		words[i].count = rounded(words[i].count / sum * 1e6)
	}
	return sorted(words), nil
}

func isHan(s string) bool {
	for _, r := range s {
		if r < 0x4e00 || r > 0x9fff {
			return false
		}
	}
	return s != ""
}

// bands are the size classes of SCOWL, with the minimum frequency in a million for a word
// of each class. The minimum is needed because the counted books are old and few.
var bands = []struct {
	size  string
	count float64
}{{"10", 60}, {"20", 15}, {"35", 2}, {"40", 1}, {"50", 0.5}, {"55", 0.3}, {"60", 0.2}, {"70", 0.05}}

// kinds are the SCOWL lists that are read. A file is named after its kind and size class: english-words.10.
var kinds = []string{"english-words", "american-words", "english-contractions"}

// readEnglish returns the words of the SCOWL lists in folder, the most frequent first. A word's frequency is the
// minimum of its size class plus its frequency in the books.
func readEnglish(folder, books string, leaveOut rules) ([]entry, error) {
	counts, err := countWords(books)
	if err != nil {
		return nil, err
	}

	seen := map[string]bool{}
	var words []entry
	for _, b := range bands {
		for _, kind := range kinds {
			source, err := os.ReadFile(filepath.Join(folder, kind+"."+b.size))
			if os.IsNotExist(err) {
				continue
			}
			if err != nil {
				return nil, err
			}

			for line := range strings.Lines(string(source)) {
				w := strings.TrimSpace(line)
				possessive := strings.HasSuffix(w, "'s") && kind != "english-contractions"
				if !isLatin(w) || possessive || seen[w] || leaveOut.leaveOut(strings.ToLower(w)) {
					continue
				}
				seen[w] = true
				words = append(words, entry{w, rounded(b.count + counts[strings.ToLower(w)])})
			}
		}
	}
	return sorted(words), nil
}

func isLatin(s string) bool {
	for _, r := range s {
		if (r < 'a' || r > 'z') && r != '\'' {
			return false
		}
	}
	return s != ""
}

// countWords returns the frequencies of words, in a million, over the files of a folder.
func countWords(folder string) (map[string]float64, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*.txt"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no .txt file", folder)
	}

	counts := map[string]float64{}
	sum := 0.0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		text := strings.ToLower(strings.ReplaceAll(string(source), "’", "'"))
		for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) && r != '\'' }) {
			counts[strings.Trim(word, "'")]++
			sum++
		}
	}

	for w := range counts {
		counts[w] *= 1e6 / sum
	}
	return counts, nil
}
