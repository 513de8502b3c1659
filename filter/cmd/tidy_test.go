package cmd

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/filter"
)

// Each of these files has the same words, in a format that people or programs save.
func TestListsAsPeopleSaveThem(t *testing.T) {
	wide := func(text string) string {
		out := "\xff\xfe"
		for _, letter := range text {
			out += string([]byte{byte(letter), byte(letter >> 8)})
		}
		return out
	}
	const head = "%list 1\n%name t\n"
	for name, c := range map[string]struct{ text, note string }{
		"plain":                {head + "zounds\ngadzooks\negad\n", ""},
		"a comma behind each":  {head + "zounds,\ngadzooks,\negad\n", `',' after 2 words is ignored`},
		"semicolons, Windows":  {head + "zounds;\r\ngadzooks;\r\negad;\r\n", `';' after 3 words is ignored`},
		"in quotes":            {head + "\"zounds\"\n\"gadzooks\"\n\"egad\"\n", "quotes around the words are ignored"},
		"in quotes, commas":    {head + "\"zounds\",\n\"gadzooks\",\n\"egad\"\n", "quotes around the words are ignored"},
		"bullets":              {head + "- zounds\n- gadzooks\n- egad\n", `"-" before the words is ignored`},
		"in one line":          {head + "zounds, gadzooks, egad\n", "3 words in one line were split"},
		"in one line, Chinese": {head + "zounds、gadzooks、egad\n", "3 words in one line were split"},
		"as JSON":              {head + `["zounds", "gadzooks", "egad"]` + "\n", "read as JSON: 3 words"},
		"with a severity":      {head + "zounds,3\ngadzooks,1\negad,2\n", "only the first of 2 columns is used"},
		"a table":              {head + "zounds,3,old\ngadzooks,1,old\negad,2,old\n", "only the first of 3 columns is used"},
		"Notepad":              {wide(head + "zounds\r\ngadzooks\r\negad\r\n"), "read as UTF-16"},
	} {
		source, notes, err := tidy("t.txt", []byte(c.text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		list, problems := filter.ParseList("x", source)
		var words []string
		for _, e := range list.Entries {
			words = append(words, e.Word)
		}
		if strings.Join(words, " ") != "zounds gadzooks egad" || filter.Fatal(problems) {
			t.Errorf("%s: %q, %v", name, words, problems)
		}
		if all := strings.Join(notes, "; "); !strings.Contains(all, c.note) || c.note == "" && all != "" {
			t.Errorf("%s: notes %q, want %q", name, all, c.note)
		}
	}
}

// A list that only looks like one of these formats is not changed.
func TestOrdinaryListsStayAsTheyAre(t *testing.T) {
	for _, text := range []string{
		"%list 1\nwell, well\nzounds\nso, so\negad\n",
		"%list 1\nhere, there\nnow, then\nthis, that\n",
		"%list 1\nzounds\tseverity=3\ngadzooks\tcategories=a,b\n",
		"%list 1\n*zound*\n!zoundery\n|egad\n",
		"%list 1\nrock'n'roll\n'tis\nzounds\n",
		"%list 1\na phrase, with a comma\n",
	} {
		if source, notes, err := tidy("t.txt", []byte(text)); err != nil || string(source) != text || len(notes) > 0 {
			t.Errorf("%q became %q, %q, %v", text, source, notes, err)
		}
	}
}

func TestDecoratedWordIsReported(t *testing.T) {
	list, _ := filter.ParseList("t", []byte("%list 1\n%name t\n(zounds\ngadzooks\negad\n"))
	s := &set{lists: []*filter.List{list}, files: []string{"t.txt"}, entries: list.Entries}
	s.compileSet(defaultMaxHits)
	if all := strings.Join(s.problems, "\n"); strings.Contains(all, "allowed word") || s.fatal > 0 {
		t.Errorf("%s", all)
	}
}
