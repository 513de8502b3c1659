package cmd

import (
	"fmt"
	"strings"
	"testing"
)

// lexicon returns a JSON object in which first and 30 more words each have the same value.
func lexicon(first, value string) string {
	members := []string{fmt.Sprintf("%q: %s", first, value)}
	for i := range 30 {
		members = append(members, fmt.Sprintf(`"zounds%d": %s`, i, value))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestUnclearListIsRefused(t *testing.T) {
	for name, body := range map[string]string{
		"words with labels":        `{"zounds":["insult"],"gadzooks":["insult","mild"]}`,
		"words with more labels":   `{"zounds":["insult","old"],"gadzooks":["insult","mild"]}`,
		"words with one label":     `{"zounds":["insult"],"gadzooks":["mild"]}`,
		"labels in objects":        `{"zounds":[{"kind":"insult"}],"gadzooks":[{"kind":"insult"}]}`,
		"few words with numbers":   `{"zounds":[2040],"gadzooks":[2891,2360]}`,
		"a word that names fields": lexicon("profanity", `["insult"]`),
		"one value twice":          `{"a":"zounds","b":"egad","c":"gadzooks","d":"alack","e":"egad"}`,
		"numbers with labels":      `{"69":"code","88":"code"}`,
		"groups of names":          `{"en":{"zounds":1,"egad":2},"de":{"potzblitz":1}}`,
		"bad and good words":       `{"bad":["zounds","egad"],"good":["hello","thanks"]}`,
		"label first in JSON":      `[["insult","zounds"],["insult","gadzooks"],["insult","egad"]]`,
		"only a label is text":     `[{"n":69,"kind":"code"},{"n":88,"kind":"code"}]`,
		"a list in a list":         `[["a","b","c","d","e","f","g","h","i","j","k","l","m","n","o","p","q","r","s","t"]]`,
		"label first in a table":   "insult,zounds,1\ninsult,gadzooks,2\ninsult,egad,1\n",
		"no column of words":       "Art;Stufe\ninsult;1\ninsult;2\ninsult;3\n",
	} {
		t.Run(name, func(t *testing.T) {
			words, output := wordsOf(t, "t.txt", body)

			if words != "" {
				t.Fatalf("got the words %q, want a refusal", words)
			}
			contains(t, output, "one word per line")
		})
	}
}

func TestClearListIsRead(t *testing.T) {
	for name, c := range map[string]struct{ body, wantStart string }{
		"lexicon":                {lexicon("egad", "[2040, 7]"), "egad/zounds0/"},
		"lexicon with a keyword": {lexicon("profanity", "[2040]"), "profanity/zounds0/"},
		"languages":              {`{"en":["zounds"],"pt-BR":["egad"]}`, "zounds/egad"},
		"groups that overlap":    {`{"strong":["zounds","egad","alack"],"mild":["zounds","drat","darn"]}`, "zounds/egad/alack/"},
		"one wrapped record":     {`{"rows":[{"word":"zounds"}]}`, "zounds"},
		"named numbers":          {`{"words":[1488,8814]}`, "1488/8814"},
		"words with fields":      {`{"zounds":{"n":1,"by":"ann"},"egad":{"n":2,"by":"bob"}}`, "zounds/egad"},
		"words with categories":  {`{"zounds":"old","egad":"old","drat":"mild"}`, "zounds/egad/drat"},
	} {
		t.Run(name, func(t *testing.T) {
			words, output := wordsOf(t, "t.txt", c.body)

			if !strings.HasPrefix(words, c.wantStart) {
				t.Errorf("got %q, want it to begin with %q; %s", words, c.wantStart, output)
			}
		})
	}
}

func TestCommandsShowFirstWords(t *testing.T) {
	list := write(t, "t.txt", "%list 1\nzounds\n!zounds good\n")
	const want = `t.txt: the list begins with "zounds", "!zounds good"`

	contains(t, must(t, "check", list), want)

	var remarks strings.Builder
	_, _ = pushOptions{}.fromLists([]input{{"t.txt", []byte("%list 1\nzounds\n!zounds good\n")}}, &remarks) // it has no key
	contains(t, remarks.String(), want)
}

func TestWhatIsLeftOutIsNamed(t *testing.T) {
	for body, want := range map[string]string{
		`{"words":["zounds"],"phrases":["odds bodkins"]}`:          `ignored: "phrases"`,
		`[{"word":"zounds","variants":["z0unds"]}]`:                `ignored: "variants"`,
		`{"zounds":true,"thankee":false}`:                          `warning: "thankee" would be found in spite of the value false`,
		"word,phrase,level\nzounds,,1\n,odds bodkins,2\negad,,1\n": "warning: 1 row without a word in column 1, first on line 4",
	} {
		words, output := wordsOf(t, "t.txt", body)

		if words == "" {
			t.Errorf("%q is refused", body)
		}
		contains(t, output, want)
	}
}

// tableOf returns twelve rows. In each, @ becomes another letter, and # the row's number.
func tableOf(row string) string {
	var b strings.Builder
	for i := range 12 {
		b.WriteString(strings.NewReplacer("@", string(rune('a'+i)), "#", fmt.Sprint(i+1)).Replace(row) + "\n")
	}
	return b.String()
}

func TestSeveralColumnsOfWordsAreRefused(t *testing.T) {
	for name, body := range map[string]string{
		"no header":     tableOf("ann@,zounds@,1"),
		"after numbers": tableOf("#,ann@,zounds@"),
		"unknown names": "added_by,entry,severity\n" + tableOf("ann@,zounds@,1"),
	} {
		words, output := wordsOf(t, "t.csv", body)

		if words != "" {
			t.Errorf("%s: got the words %q, want a refusal", name, words)
		}
		contains(t, output, `"anna", "annb"`, `"zoundsa", "zoundsb"`, `names their column "word"`)
	}
}

func TestOtherColumnsAreNoRivals(t *testing.T) {
	for name, body := range map[string]string{
		"a named column": "added_by,word,severity\n" + tableOf("ann@,zounds@,1"),
		"a named note":   "entry,note,severity\n" + tableOf("zounds@,old@,1"),
		"categories":     tableOf("zounds@,old,1"),
		"descriptions":   tableOf("zounds@,an old oath@,1"),
		"replacements":   tableOf("zounds@,z***@,1"),
		"times":          tableOf("zounds@,2026-01-01T10:00:#Z,1"),
	} {
		words, output := wordsOf(t, "t.csv", body)

		if !strings.HasPrefix(words, "zoundsa/zoundsb/") || strings.Contains(output, "warning") {
			t.Errorf("%s: got %q; %s", name, words, output)
		}
	}
}

func TestClearGroupsNeedNoWarning(t *testing.T) {
	for _, body := range []string{
		`{"en":["zounds"],"de":["potzblitz"]}`,
		`{"data":["zounds","egad"]}`,
		`{"zounds":["zounds","zoundz"],"egad":["3gad","eg4d"]}` + "\negad\n",
	} {
		words, output := wordsOf(t, "t.txt", body)

		if words == "" || strings.Contains(output, "warning") {
			t.Errorf("%q: got %q; %s", body, words, output)
		}
	}
}
