package docs_test

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests keep three things in step: the rules of the protocol, the behaviour vectors, and the checklist.
const (
	protocolPage  = "reference/protocol.md"
	checklistPage = "reference/client-authors.md"
)

var (
	ruleTag = regexp.MustCompile("\\(rule\\s`([a-z]+(?:-[a-z]+)*)`\\)")
	// In quotation marks, the word is only mentioned.
	mustWord = regexp.MustCompile(`(?i)(?:^|[^"])\bmust\b`)
	// A sentence also ends with its paragraph, table cell or list item.
	sentenceEnd = regexp.MustCompile(`\.\**\s|\n\n|\||\n(?:-|\d+\.) `)
	codeName    = regexp.MustCompile("`([^`]+)`")
)

// A vector is the line that begins a test, such as
//
//	{"test":"a retry answers the same message","rule":["retry-reply-to","address"],"needs":["replies"]}
type vector struct {
	Test  string   `json:"test"`
	Rules ruleList `json:"rule"`
	Needs []string `json:"needs"`
}

// A ruleList is one name or a list of them.
type ruleList []string

func (r *ruleList) UnmarshalJSON(raw []byte) error {
	if raw[0] == '"' {
		raw = slices.Concat([]byte("["), raw, []byte("]"))
	}
	return json.Unmarshal(raw, (*[]string)(r))
}

func TestEveryMustHasARule(t *testing.T) {
	for _, sentence := range untaggedMusts(readText(t, protocolPage)) {
		t.Errorf("%s: add a tag such as (rule `name`) and a vector, or reword it if only the server checks it: %s", protocolPage, sentence)
	}
}

func TestUntaggedMustIsNoticed(t *testing.T) {
	page := "\"Must\" is a word. It must wait (rule `wait`). It must\nstop.\n\n| a (rule `a`) | must be first |\n"

	got := untaggedMusts(page)

	if want := []string{"It must stop", "must be first"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRulesAndVectorsMatch(t *testing.T) {
	rules := map[string]bool{}
	for _, tag := range ruleTag.FindAllStringSubmatch(readText(t, protocolPage), -1) {
		if rules[tag[1]] {
			t.Errorf("%s: two rules are named %q", protocolPage, tag[1])
		}
		rules[tag[1]] = true
	}

	tested := map[string]bool{}
	for _, v := range readVectors(t) {
		if len(v.Rules) == 0 {
			t.Errorf("the vector %q names no rule", v.Test)
		}
		addAll(tested, v.Rules)
	}

	reportMissing(t, rules, tested, "no vector tests the rule %q")
	reportMissing(t, tested, rules, "a vector names the rule %q, which "+protocolPage+" does not have")
}

func TestChecklistHasTheRulesOfEveryClient(t *testing.T) {
	listed := namesInColumn(t, "rules")
	required := map[string]bool{}
	for _, v := range readVectors(t) {
		if len(v.Needs) == 0 {
			addAll(required, v.Rules)
		}
	}

	reportMissing(t, listed, required, "the checklist has the rule %q, but no vector without needs tests it")
	reportMissing(t, required, listed, "a vector without needs tests the rule %q, which the checklist does not have")
}

func TestFeaturesAndVectorsMatch(t *testing.T) {
	listed := namesInColumn(t, "feature")
	needed := map[string]bool{}
	for _, v := range readVectors(t) {
		addAll(needed, v.Needs)
	}

	reportMissing(t, listed, needed, "no vector needs the feature %q")
	reportMissing(t, needed, listed, "a vector needs the feature %q, which "+checklistPage+" does not have")
}

func untaggedMusts(page string) []string {
	var untagged []string
	for _, sentence := range sentenceEnd.Split(page, -1) {
		if mustWord.MatchString(sentence) && !ruleTag.MatchString(sentence) {
			untagged = append(untagged, strings.Join(strings.Fields(sentence), " "))
		}
	}
	return untagged
}

func readVectors(t *testing.T) []vector {
	t.Helper()
	files, err := filepath.Glob("../protocol/testdata/behaviour/*.jsonl")
	if err != nil || len(files) == 0 {
		t.Fatalf("found the vectors %v, error %v", files, err)
	}

	var vectors []vector
	for _, file := range files {
		for line := range strings.Lines(readText(t, file)) {
			var v vector
			if err := json.Unmarshal([]byte(line), &v); err != nil {
				t.Fatalf("%s: %v in %s", file, err, line)
			}
			if v.Test != "" {
				vectors = append(vectors, v)
			}
		}
	}
	return vectors
}

// namesInColumn returns the names in backquotes under a heading, from all tables of the checklist's page.
func namesInColumn(t *testing.T, heading string) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	for paragraph := range strings.SplitSeq(readText(t, checklistPage), "\n\n") {
		rows := strings.Split(strings.TrimSpace(paragraph), "\n")
		column := slices.Index(strings.Split(rows[0], "|"), " "+heading+" ")
		if column < 0 {
			continue
		}
		for _, row := range rows[1:] {
			for _, name := range codeName.FindAllStringSubmatch(strings.Split(row, "|")[column], -1) {
				names[name[1]] = true
			}
		}
	}
	return names
}

func addAll(set map[string]bool, names []string) {
	for _, name := range names {
		set[name] = true
	}
}

// reportMissing reports each of names that the set does not contain.
func reportMissing(t *testing.T, names, set map[string]bool, format string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !set[name] {
			t.Errorf(format, name)
		}
	}
}
