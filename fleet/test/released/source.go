package released

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// inSource returns those lines of source.txt whose texts are still in the Go files. That list
// has the names for which the program cannot be asked. "…" stands for any text within a line.
func inSource(t *testing.T) []string {
	var code []string
	comment := regexp.MustCompile(`(?m)^\s*//.*`)
	spaces := regexp.MustCompile(`  +`)
	for name, text := range files(t, ".go") {
		if !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, folder) {
			code = append(code, spaces.ReplaceAllString(comment.ReplaceAllString(text, ""), " "))
		}
	}

	return bestFit(read(t, "source"), func(wanted []string) [][]string {
		found := make([][]string, len(code))
		for _, text := range wanted {
			pattern := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(text), "…", ".*"))
			for i := range code {
				if pattern.MatchString(code[i]) {
					found[i] = append(found[i], text)
				}
			}
		}
		return found
	})
}

// files returns the texts of the repository's files whose names end in suffix, by their paths.
func files(t *testing.T, suffix string) map[string]string {
	texts := map[string]string{}
	check(t, fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (name == "bin" || entry.Name() == "node_modules" || entry.Name()[0] == '.'):
			return fs.SkipDir
		case !entry.IsDir() && strings.HasSuffix(name, suffix):
			text, err := os.ReadFile(name)
			texts[name] = string(text)
			return err
		}
		return nil
	}))
	return texts
}
