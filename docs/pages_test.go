// Package docs_test checks the pages of the manual against the code.
package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan  = regexp.MustCompile("`[^`]+`")
)

// An excerpt is a piece of a page, with the line on which it begins.
type excerpt struct {
	page string
	line int
	text string
}

// pages lists the manual and the design notes of the parts. The changelog is left out, because it
// describes earlier versions.
func pages(t *testing.T) []string {
	t.Helper()
	all := []string{"README.md", "javascript.md", "../README.md", "../CONTRIBUTING.md", "../SECURITY.md", "../fleet/test/e2e/README.md"}
	for _, pattern := range []string{"*/*.md", "../*/README.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, found...)
	}
	return all
}

// spans returns the text between backticks on all pages, outside code blocks.
func spans(t *testing.T) []excerpt {
	t.Helper()
	var all []excerpt
	for _, page := range pages(t) {
		text := codeBlock.ReplaceAllStringFunc(readText(t, page), func(block string) string {
			return strings.Repeat("\n", strings.Count(block, "\n"))
		})
		for _, at := range codeSpan.FindAllStringIndex(text, -1) {
			span := strings.Join(strings.Fields(text[at[0]+1:at[1]-1]), " ")
			all = append(all, excerpt{page, lineAt(text, at[0]), span})
		}
	}
	return all
}

func lineAt(text string, offset int) int { return 1 + strings.Count(text[:offset], "\n") }

// sourceFiles lists the files of the repository, without built and installed ones.
func sourceFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !d.IsDir():
			files = append(files, filepath.ToSlash(path))
		case slices.Contains([]string{".git", "bin", "dist", "node_modules", "testdata"}, d.Name()):
			return filepath.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func readText(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
