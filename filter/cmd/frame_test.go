package cmd

import (
	"strings"
	"testing"
)

// wordsOf returns the words of a list as the commands read it, and what they say about it.
func wordsOf(t *testing.T, name, body string) (words, output string) {
	t.Helper()
	s, err := load([]string{write(t, name, "%list 1\n"+body)}, "")
	if err != nil {
		return "", err.Error()
	}
	var all []string
	for _, e := range s.entries {
		if e.Allow {
			e.Word = "!" + e.Word
		}
		all = append(all, e.Word)
	}
	output = strings.Join(s.problems, "\n")
	if s.fatal > 0 {
		return "", output
	}
	return strings.Join(all, "/"), output
}

func TestFramesAndHeadersAreNoWords(t *testing.T) {
	for name, body := range map[string]string{
		"array":               "[\n  \"zounds\",\n  \"gadzooks\",\n  \"egad\"\n]\n",
		"array, then entries": "[\"zounds\",\r\n\"gadzooks\"]\r\negad\r\n",
		"objects":             `[{"id":"a1","word":"zounds","tags":["old"]},{"id":"a2","word":"gadzooks"},{"word":"egad"}]`,
		"objects, one text":   `[{"n":1,"w":"zounds"},{"n":2,"w":"gadzooks"},{"n":3,"w":"egad"}]`,
		"JSON lines":          "{\"term\":\"zounds\",\"by\":\"me\"}\n{\"term\":\"gadzooks\"}\n{\"term\":\"egad\"}\n",
		"object with words":   "{\n\"name\": \"mine\",\n\"tags\": [\"old\"],\n\"words\": [\"zounds\", \"gadzooks\", \"egad\"]\n}",
		"wrapped records":     `{"RECORDS":[{"word":"zounds"},{"word":"gadzooks"},{"word":"egad"}]}`,
		"groups":              `{"mild":["zounds","gadzooks"],"strong":["egad"]}`,
		"words as names":      `{"zounds":3,"gadzooks":1,"egad":{"severity":2}}`,
		"replacements":        `{"zounds":"z*","gadzooks":"g*","egad":"e*"}`,
		"rows in JSON":        `[["zounds","old"],["gadzooks","old"],["egad","old"]]`,
		"header":              "text,category,severity\nzounds,a,1\ngadzooks,b,2\negad,c,x\n",
		"unknown header":      "Fluch;Stufe\nzounds;1\ngadzooks;2\negad;3\n",
		"id and header":       "id,category,word\n1,old,zounds\n2,\"a, b\",gadzooks\n3,\"two\nlines\",egad\n",
		"id":                  "1,zounds\n2,gadzooks\n7,egad\n",
		"tabs":                "id\tword\n1\tzounds\n2\tgadzooks\n3\tegad\n",
		"title":               "Our list,\n,\nword,level\nzounds,1\ngadzooks,1\negad,2\n",
		"Markdown":            "| word | level |\n|---|---|\n| zounds | 1 |\n| gadzooks | 2 |\n| egad | 2 |\n",
		"fence":               "```json\n[\"zounds\",\"gadzooks\",\"egad\"]\n```\n",
		"a tab in a cell":     "word,note\nzounds,\"a\tb\"\ngadzooks,c\negad,d\n",
		"one column":          "word\nzounds\ngadzooks\negad\n",
		"numbered":            "1. zounds\n2. gadzooks\n3. egad\n",
		"numbered, Chinese":   "1、zounds\n2、gadzooks\n3、egad\n",
	} {
		if words, output := wordsOf(t, "t.csv", body); words != "zounds/gadzooks/egad" || output == "" || strings.Contains(output, "warning") {
			t.Errorf("%s: %q; %s", name, words, output)
		}
	}
}

func TestFrameLookalikeKeepsMeaning(t *testing.T) {
	for body, want := range map[string]string{
		"[doge]\n{x}\nzounds\n":                       "[doge]/{x}/zounds",
		"|赌博|\n|加微|\n|六合|\n":                          "赌博/加微/六合",
		"69,code\n88,code\n420,code\n1488,code\n":     "69/88/420/1488",
		"2 girls\n4 skin\n69 me\n":                    "2 girls/4 skin/69 me",
		"text,3\nzounds*,1\nf\\*k,2\n!zoundsy,1\n":    "text/zounds/f*k/!zoundsy",
		"text\tseverity=3\nzounds\tseverity=1\n":      "text/zounds",
		"word,n\nf*k,1\nz***,2\n\"a, b\",1\n!own one": "f*k/z***/a, b/!own one",
	} {
		if words, output := wordsOf(t, "t.txt", body); words != want {
			t.Errorf("%q: %q; %s", body, words, output)
		}
	}
}

func TestIneffectiveListIsReported(t *testing.T) {
	for body, want := range map[string]string{
		"[\n\"zounds\",\n\"egad\",\n]\n":                      "the list is JSON, but cannot be read",
		`[{"id":"a","match":"zounds|z0unds"}]`:                `which field has the words: "id, match"`,
		`{"bad":["zounds"],"whitelist":["hello"]}`:            "which field has the words",
		strings.Repeat("[", 99) + `"a"`:                       "nested more than",
		"id,word,level\n":                                     "no entries",
		"id,level\n1,2\n2,2\n":                                "no column has the words",
		"[]\n":                                                "no entries",
		"zounds: an oath\ngadzooks: a curse\n":                `whether the words are the keys "zounds", "gadzooks"`,
		"<w>zounds</w>\n<w>egad</w>\n":                        "a web page or XML",
		"zounds egad gadzooks forsooth marry prithee alack\n": "look like rows or code",
		"zounds\n2. gadzooks\negad\n":                         `:3: warning: "2. gadzooks" is found only with its number`,
		"zounds\negad\nアホ\u3000match=exact\n":                 "options need a tab",
		"word\nzounds\n":                                      "if it is a header, remove it",
		"!zounds\n":                                           "all entries are exceptions",
	} {
		out, _, err := invoke(t, "", "check", write(t, "t.txt", "%list 1\n"+body))
		if err != nil {
			out += err.Error()
		}
		contains(t, out, want)
	}
}

func TestWordsInJSONKeepTheirLines(t *testing.T) {
	list := write(t, "t.json", "%list 1\n[\n\"zounds\",\n\"f*k\"\n]\negad\n")
	contains(t, must(t, "test", list, "f*k egad"), "t.json:4,", "t.json:6,")
}
