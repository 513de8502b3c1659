package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/bzip2"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/barrage-im/barrage/filter/fold"
)

func readCompressed(dir, name string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(bzip2.NewReader(bytes.NewReader(data)))
}

// readRules returns the rules of each locale's default collation.
func readRules(dir string) (map[string]string, error) {
	data, err := readCompressed(dir, "collation.tar.bz2")
	if err != nil {
		return nil, err
	}

	rules := map[string]string{"ja": "", "ko": "", "zh": ""} // their large files are left out: these languages write no letters with marks
	files := tar.NewReader(bytes.NewReader(data))
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return rules, nil
		}
		if err != nil {
			return nil, err
		}

		if locale, ok := strings.CutSuffix(path.Base(h.Name), ".xml"); ok {
			if rules[locale], err = defaultRules(files); err != nil {
				return nil, fmt.Errorf("%s: %w", h.Name, err)
			}
		}
	}
}

func defaultRules(r io.Reader) (string, error) {
	var file struct {
		Default    string `xml:"collations>defaultCollation"`
		Collations []struct {
			Type  string `xml:"type,attr"`
			Alt   string `xml:"alt,attr"`
			Rules string `xml:"cr"`
		} `xml:"collations>collation"`
	}
	if err := xml.NewDecoder(r).Decode(&file); err != nil {
		return "", err
	}

	for _, c := range file.Collations {
		if c.Type == cmp.Or(file.Default, "standard") && c.Alt == "" {
			return c.Rules, nil
		}
	}
	return "", nil
}

// exemplarLine finds the locale and its letters in a line such as
// "main/de.xml: <exemplarCharacters>[a ä b c]</exemplarCharacters>".
var exemplarLine = regexp.MustCompile(`main/(\w+)\.xml:.*?>\[(.*)\]<`)

// readExemplars returns the characters that each locale writes.
func readExemplars(dir string) (map[string]string, error) {
	data, err := readCompressed(dir, "exemplars.txt.bz2")
	if err != nil {
		return nil, err
	}

	sets := map[string]string{}
	for _, m := range exemplarLine.FindAllStringSubmatch(string(data), -1) {
		sets[m[1]] = unescape(m[2])
	}
	return sets, nil
}

// inherited returns the value of a locale, or else that of its language.
func inherited(values map[string]string, locale string) string {
	parent, _, _ := strings.Cut(locale, "_")
	if parent == "nb" || parent == "nn" { // the only languages to which CLDR gives a parent
		parent = "no"
	}
	return cmp.Or(values[locale], values[parent])
}

var importRule = regexp.MustCompile(`\[import (\w+)\]`)

// withImports returns the rules of a locale, with those that it takes from others.
func withImports(rules map[string]string, locale string) string {
	return importRule.ReplaceAllStringFunc(inherited(rules, locale), func(rule string) string {
		return withImports(rules, importRule.FindStringSubmatch(rule)[1])
	})
}

var escape = regexp.MustCompile(`\\u[[:xdigit:]]{4}`)

func unescape(s string) string {
	return escape.ReplaceAllStringFunc(s, func(e string) string {
		r, _ := strconv.ParseUint(e[2:], 16, 16) // the pattern admits only valid numbers
		return string(rune(r))
	})
}

// markedLetter matches a letter with its combining marks. It covers only the scripts whose marks package fold drops.
var markedLetter = regexp.MustCompile(`[\p{Latin}\p{Greek}\p{Cyrillic}\p{Arabic}\p{Hebrew}]\p{Mn}*`)

// letters returns the small letters of a text with their marks, decomposed and sorted.
func letters(text string) []string {
	all := slices.DeleteFunc(markedLetter.FindAllString(norm.NFD.String(text), -1), func(l string) bool {
		return fold.KindOf(base(l)) != fold.Letter || l != strings.ToLower(norm.NFKD.String(l))
	})
	slices.Sort(all)
	return slices.Compact(all)
}
