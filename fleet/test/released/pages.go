package released

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// importPath matches a path in an import declaration, in backticks, after "go get" or in a link.
	importPath = regexp.MustCompile("(?:[\"`]|go get |pkg.go.dev/)" + regexp.QuoteMeta(module) + `/([\w/-]+)`)
	// recommendation matches a sentence that tells users to import Go code. Such a sentence may name the
	// package only by its folder in backticks, which shortPath matches.
	recommendation = regexp.MustCompile(`\bGo\b.*\b(SDK|imports?)\b|\b[Ii]mports?\b.*\bGo\b`)
	shortPath      = regexp.MustCompile("`([\\w/-]+)`")
	sentenceEnd    = regexp.MustCompile(`[.;:]\s|\||\n\n`)
	// forDevelopers matches the pages about Barrage's own code.
	forDevelopers = regexp.MustCompile(`CONTRIBUTING|architecture|development|/adr/|^` + folder)
)

// pages returns the texts that users read, by their paths: Markdown files and examples in Go.
func pages(t *testing.T) map[string]string {
	texts := files(t, ".md")
	for name, text := range files(t, ".go") {
		if strings.Contains(name, "example") {
			texts[name] = text
		}
	}
	return texts
}

// imported returns the folders that pages tell users to import, each with one such page.
func imported(pages map[string]string) map[string]string {
	found := map[string]string{}
	for name, text := range pages {
		if forDevelopers.MatchString(name) {
			continue
		}

		paths := importPath.FindAllStringSubmatch(text, -1)
		for _, sentence := range sentenceEnd.Split(text, -1) {
			if recommendation.MatchString(strings.ReplaceAll(sentence, "\n", " ")) {
				paths = append(paths, shortPath.FindAllStringSubmatch(sentence, -1)...)
			}
		}

		for _, m := range paths {
			found[m[1]] = name
		}
	}
	return found
}

// isPackage reports whether a folder has Go files. An example's own packages do not count, nor
// does the folder of the JavaScript SDK, whose Go files only embed it.
func isPackage(dir string) bool {
	code, _ := filepath.Glob(dir + "/*.go") // the pattern is valid
	return len(code) > 0 && !strings.Contains(dir, "example") && filepath.Base(dir) != "js"
}
