package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#{1,6} +(.+)$`)
)

// TestLinksOfPagesLeadSomewhere checks the links between the pages, headings included.
func TestLinksOfPagesLeadSomewhere(t *testing.T) {
	links := 0
	parsed := map[string]map[string]bool{}
	anchorsOf := func(page string) map[string]bool {
		if parsed[page] == nil {
			parsed[page] = anchors(readText(t, page))
		}
		return parsed[page]
	}
	for _, page := range pages(t) {
		text := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(readText(t, page), ""), "``")
		for _, link := range markdownLink.FindAllStringSubmatch(text, -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			links++
			path, anchor, _ := strings.Cut(link[1], "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", page, link[1], err)
			} else if anchor != "" && !anchorsOf(target)[anchor] {
				t.Errorf("%s links to %s, and %s has no such heading", page, link[1], target)
			}
		}
	}
	if links < 100 {
		t.Errorf("only %d links were found", links)
	}
}

// Released programs and alerts cannot be corrected. If a page that they name moves, a short page
// must stay behind and link to it.
func TestLinksOfReleasesLeadSomewhere(t *testing.T) {
	for line := range strings.Lines(readText(t, "testdata/released_links.txt")) {
		link := strings.TrimSpace(line)
		if strings.HasPrefix(link, "#") {
			continue
		}

		page, anchor, _ := strings.Cut(link, "#")
		text, err := os.ReadFile(page)
		if err != nil {
			t.Errorf("a release links to docs/%s: %v", link, err)
			continue
		}
		if anchor != "" && !anchors(string(text))[anchor] {
			t.Errorf("a release links to docs/%s, and the page has no such heading", link)
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	index := readText(t, "README.md")
	for _, folder := range []string{"guide", "reference", "internals", "results"} {
		pages, err := filepath.Glob(folder + "/*.md")
		if err != nil || len(pages) == 0 {
			t.Fatalf("no pages in %s: %v", folder, err)
		}
		for _, page := range pages {
			if !strings.Contains(index, "("+page+")") {
				t.Errorf("docs/README.md does not list %s", page)
			}
		}
	}
}

// anchors are the names that GitHub gives to the headings of a page.
func anchors(page string) map[string]bool {
	names := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		names[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, strings.TrimSpace(h[1]))] = true
	}
	return names
}
