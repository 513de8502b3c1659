package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	repositoryPath = regexp.MustCompile(`^(?:\./)?((?:protocol|core|edge-node|federation|filter|predictor|fleet|docs|\.ci|\.github)/[\w./*-]*)$`)
	testName       = regexp.MustCompile(`^(?:Test|Fuzz)[A-Z]\w*$`)
	testFunc       = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)[A-Z]\w*)\(`)
)

func TestPathsOnPagesExist(t *testing.T) {
	paths := 0
	for _, span := range spans(t) {
		for word := range strings.FieldsSeq(span.text) {
			path := repositoryPath.FindStringSubmatch(strings.TrimSuffix(word, "/..."))
			if path == nil || path[1] == "fleet/fleet.yaml" || path[1] == "fleet/paused" { // these are in the reader's repository
				continue
			}
			paths++
			if found, err := filepath.Glob(filepath.Join("..", path[1])); err != nil || len(found) == 0 {
				t.Errorf("%s:%d: the repository has no %s", span.page, span.line, path[1])
			}
		}
	}
	if paths < 50 {
		t.Errorf("only %d paths were found", paths)
	}
}

func TestTestsOnPagesExist(t *testing.T) {
	exists := map[string]bool{}
	for _, file := range sourceFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			for _, f := range testFunc.FindAllStringSubmatch(readText(t, file), -1) {
				exists[f[1]] = true
			}
		}
	}
	for _, span := range spans(t) {
		if testName.MatchString(span.text) && !exists[span.text] {
			t.Errorf("%s:%d: there is no test %s", span.page, span.line, span.text)
		}
	}
}
