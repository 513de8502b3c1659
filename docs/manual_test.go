package docs_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func pagesIn(t *testing.T, folders ...string) []string {
	t.Helper()
	found := slices.DeleteFunc(pages(t), func(page string) bool { return !slices.Contains(folders, filepath.Dir(page)) })
	if len(found) == 0 {
		t.Fatalf("no pages in %q", folders)
	}
	return found
}

func TestGuidesEndWithNextStep(t *testing.T) {
	for _, page := range pagesIn(t, "guide") {
		paragraphs := strings.Split(strings.TrimSpace(readText(t, page)), "\n\n")
		if last := paragraphs[len(paragraphs)-1]; !strings.HasPrefix(last, "Next") || !markdownLink.MatchString(last) {
			t.Errorf(`%s: end the page with a paragraph that begins with "Next" and has a link`, page)
		}
	}
}

func TestPagesDescribeCurrentRelease(t *testing.T) {
	version := regexp.MustCompile(`(?i)\blevel(?:\]\([^)]*\))?\s\d\b|\b(?:release|version|than|of|in|to)\s0\.[1-9]\d*\.\d+\b`)
	for _, page := range pagesIn(t, "guide", "reference", "runbooks") {
		if page == "guide/upgrading.md" {
			continue
		}
		text := readText(t, page)
		for _, at := range version.FindAllStringIndex(text, -1) {
			t.Errorf("%s:%d: move the note on %q to guide/upgrading.md", page, lineAt(text, at[0]), text[at[0]:at[1]])
		}
	}
}

func TestChangelogHeadingsAreOrdered(t *testing.T) {
	order := []string{"Fixed: data loss", "Security", "Fixed", "Added", "Changed", "Deprecated", "Removed"}
	releases := strings.Split(readText(t, "../CHANGELOG.md"), "\n## ")[1:]
	if len(releases) == 0 {
		t.Fatal("the changelog has no releases")
	}
	for _, release := range releases {
		name, text, _ := strings.Cut(release, "\n")
		previous := -1
		for _, h := range heading.FindAllStringSubmatch(text, -1) {
			i := slices.Index(order, h[1])
			if i <= previous {
				t.Errorf("%s: the heading %q is unknown or misplaced; use %q, in that order", name, h[1], order)
			}
			previous = i
		}
	}
}
