package cmd

import (
	"strings"
	"testing"
)

func TestListWithoutEvidenceIsRefused(t *testing.T) {
	page := "<!DOCTYPE html>\n<html lang=\"en\">\n<script>\n{\"locale\":\"en\"}\n</script>\n" + tableOf("zounds@") + "</html>\n"
	for name, c := range map[string]struct{ body, remedy string }{
		"variants":            {`{"zounds":["z0unds","zoundz"],"egad":["3gad"]}`, "jq"},
		"variants of one":     {`{"zounds":["z0unds","zoundz"]}`, "jq"},
		"a word ends in list": {`{"nationalist":["nat1onalist","natlist"]}`, "jq"},
		"variants in lines":   {"{\"zounds\":[\"z0unds\",\"zoundz\"]}\n{\"egad\":[\"3gad\",\"eg4d\"]}", "jq"},
		"a web page":          {"\n\n" + page, "raw file"},
		"a saved web page":    {"<!-- saved from url -->\n" + page, "raw file"},
		"a page in one line":  {"<div><b>zounds</b><b>egad</b></div>", "raw file"},
		"XML":                 {"<w>zounds</w>\n<w>egad</w>\n", "raw file"},
		"YAML with allowed":   {"words:\n" + tableOf("  - zounds@") + tableOf("  - egad@") + "allow:\n  - hello\n", "!word"},
		"YAML, only allowed":  {"allow:\n- hello\n- thanks\n", "!word"},
		"YAML with variants":  {"zounds:\n  - z0unds\negad:\n  - 3gad\n", "one word per line"},
		"YAML, other words":   {"words:\n- zounds\nbypass-words:\n- hello\n", "one word per line"},
		"YAML with records":   {"words:\n  - word: zounds\n    level: 1\n", "one word per line"},
		"YAML in brackets":    {"words: [zounds, egad, drat]\n", "one word per line"},
		"YAML with a text":    {"words: |\n  zounds\n  egad\n", "one word per line"},
		"YAML with values":    {"zounds: an oath\ngadzooks: a curse\n", "one word per line"},
		"two columns":         {"ann,zounds\nbob,egad\ncyd,drat\n", `column "word"`},
		"two spaced columns":  {tableOf("ann@, zounds@"), `column "word"`},
		"a short table":       {"ann,zounds,1\nbob,egad,2\ncyd,drat,1\n", `column "word"`},
		"columns with digits": {"zounds;z0unds\negad;3gad\n", `column "word"`},
	} {
		t.Run(name, func(t *testing.T) {
			words, output := wordsOf(t, "t.txt", c.body)

			if words != "" {
				t.Fatalf("got the words %.80q, want a refusal", words)
			}
			contains(t, output, c.remedy)
		})
	}
}

func TestListWithEvidenceIsRead(t *testing.T) {
	for body, want := range map[string]string{
		"---\nwords:\n  - zounds # old\n  - \"e#gad\"\n  - 'f*k'\n  - 'it''s'\n!zoundsy\n": "zounds/e#gad/f*k/it's/!zoundsy",
		"en:\r\n- zounds\r\nde:\r\n- potzblitz\r\n":                                        "zounds/potzblitz",
		"---\n- zounds\n- 'egad'\n- drat\n":                                                "zounds/egad/drat",
		"name: mine\nwords:\n- zounds\tseverity=3\n- egad\n":                               "zounds/egad",
		`{"insults":["zounds","drat"],"spam":["egad"]}`:                                    "zounds/drat/egad",
		"1: zounds\n2: egad\n3: drat\n":                                                    "zounds/egad/drat",
		"zounds;an old oath,rare;1\negad;a mild oath,dated;2\n":                            "zounds/egad",
		"zounds,mild,1\negad,strong,2\n":                                                   "zounds/egad",
		"\"zounds,egad\"\n\"drat,darn\"\n":                                                 "zounds,egad/drat,darn",
		"<b>zounds</b>\tseverity=1\n<b>egad</b>\tseverity=1\n":                             "<b>zounds</b>/<b>egad</b>",
		"zounds,egad\tseverity=1\ndrat,darn\tseverity=1\n":                                 "zounds,egad/drat,darn",
	} {
		words, output := wordsOf(t, "t.txt", body)

		if words != want {
			t.Errorf("%q: got %q, want %q; %s", body, words, want, output)
		}
	}
}

func TestPunctuationInPlainListIsNoEvidence(t *testing.T) {
	for _, lines := range []string{
		"<script>\n</script>\n<3\n", "<html>\n", "note:\n-_-\nre: you\n", "well,well\nso, so\n", "dm me:\n- or else\n", ":-)\nhttp://x.test\n",
	} {
		for _, text := range []string{"%list 1\n" + lines + tableOf("zounds@"), "%list 1\n" + tableOf("zounds@") + lines} {
			source, notes, err := tidy("t.txt", []byte(text))

			if err != nil || string(source) != text || len(notes) > 0 {
				t.Errorf("%q became %q, %q, %v", lines, strings.TrimSpace(string(source)), notes, err)
			}
		}
	}
}
