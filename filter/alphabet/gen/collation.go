package main

import (
	"regexp"
	"strings"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"
)

// A collation says which letters of a language have the same primary weight (UTS #35, part 5).
// Their order does not matter here. Package collate has languages too, but only those of CLDR 23, and
// it does not reveal which accents a language orders.
type collation struct {
	tailored map[string]string // decomposed letter → a name for its weight
	// tones are the accents that the rules order by themselves, without a letter. They have no
	// primary weight, because they belong to the syllable, but they make different words.
	tones    string
	dotlessI bool
}

var (
	ignored  = regexp.MustCompile(`#.*|\[[^\]]*\]+|[\s\x{200e}\x{200f}]`) // comments, options and white space
	relation = regexp.MustCompile(`(&|<+|=)(\*?)([^&<=]*)`)
	accent   = regexp.MustCompile(`^[\x{300}-\x{36f}]$`)
)

// parseCollation reads rules such as "&N<ñ<<<Ñ". "&" names the letter to start from, and "<"
// begins a new primary weight. "<<", "<<<" and "=" keep the weight. After an operator with "*",
// each character is an item of its own.
func parseCollation(rules string) *collation {
	c := &collation{tailored: map[string]string{}}
	var weight, previous string
	for _, m := range relation.FindAllStringSubmatch(ignored.ReplaceAllString(rules, ""), -1) {
		operator := m[1]
		items := []string{unescape(m[3])}
		if m[2] == "*" {
			items = strings.Split(items[0], "")
		}

		for _, item := range items {
			item = norm.NFD.String(item)
			switch {
			case operator == "&":
				weight = c.primary(strings.ToLower(item))
			case operator == "<":
				weight = "<" + item
			case operator == "<<" && accent.MatchString(previous) && accent.MatchString(item):
				// A chain of accents, a << b << c, arrives as the pairs (a, b) and (b, c). Trimming avoids adding b twice.
				c.tones = strings.TrimSuffix(c.tones, previous) + previous + item
			case operator == "<<<" && previous == "ı" && item == "I":
				c.dotlessI = true
			}

			if operator != "&" {
				c.tailored[item] = weight
			}
			previous = item
		}
	}
	return c
}

// primary returns a name for the primary weight of a decomposed letter.
func (c *collation) primary(letter string) string {
	if weight, ok := c.tailored[letter]; ok {
		return weight
	}

	root := rootWeight(letter)
	runes := []rune(letter)
	// A letter without a rule inherits the weight of a tailored letter that has one mark less: ặ sorts as ă.
	for i := len(runes) - 1; i > 0; i-- {
		fewer := string(runes[:i]) + string(runes[i+1:])
		if weight, ok := c.tailored[fewer]; ok && rootWeight(fewer) == root {
			return weight
		}
	}
	return root
}

var rootCollation = collate.New(language.Und, collate.Loose)

// rootWeight returns the primary weight of a letter in the root collation, which has no language's rules.
func rootWeight(letter string) string {
	return string(rootCollation.KeyFromString(new(collate.Buffer), norm.NFC.String(letter)))
}
