package cmd

import (
	"io"
	"strings"
	"testing"
)

func TestFalsePositiveCheckRefusesCommonWords(t *testing.T) {
	for language, body := range map[string]string{
		"German": "und\nder\nich\n", "Japanese": "の\n", "Russian": "и\nчто\nэто\n", "Arabic": "في\nمن\nعلى\n",
	} {
		list := write(t, "t.txt", "%list 1\n"+body)
		out, _, err := invoke(t, "", "check", list)
		if err == nil {
			t.Errorf("%s: accepted", language)
		}
		contains(t, out, language+": ", "more than the 5 % allowed")
		must(t, "check", list, "--max-hits", "100")

		flags, _ := serve(t, newFakeCore())
		if err := runAgainst(t, "push", io.Discard, append(flags, list)); err == nil || !strings.Contains(err.Error(), "--accept-hits") {
			t.Errorf("%s: push: %v", language, err)
		}
		if err := runAgainst(t, "push", io.Discard, append(flags, list, "--accept-hits")); err != nil {
			t.Errorf("%s: push: %v", language, err)
		}
	}
}

func TestFalsePositiveCheckOnlyWarnsOfCommonForeignWord(t *testing.T) {
	for _, body := range []string{"die\n", "%language en\ndie\ndas\n"} {
		contains(t, must(t, "check", write(t, "t.txt", "%list 1\n"+body)), "if your users write German")
	}
	if _, _, err := invoke(t, "", "check", write(t, "t.txt", "%list 1\n%language de-AT\ndie\n")); err == nil {
		t.Error("a German list with die is accepted")
	}
}

func TestFalsePositiveCheckReportsCoverageGaps(t *testing.T) {
	list := write(t, "t.txt", "%list 1\n그리고\n나는\nและ\nest\tlanguage=fr\n")
	const want = "no built-in ordinary messages for the entries in script Hangul (2), language fr (1), script Thai (1)"
	out := must(t, "check", list)
	contains(t, out, want)
	if strings.Contains(out, "messages hit") {
		t.Errorf("a count that says nothing:\n%s", out)
	}
	contains(t, must(t, "check", list, "-o", "json"), `"script": "Hangul"`, `"languages": []`)

	flags, _ := serve(t, newFakeCore())
	_, output, err := invoke(t, "", append([]string{"push", list}, flags...)...)
	contains(t, output, want)
	if err != nil {
		t.Error(err)
	}
}
