package cmd

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
)

// In each frame, @ is where the author adds options.
func TestAdditionsDoNotChangeTheFrame(t *testing.T) {
	for _, frame := range []string{
		"word,category\nzounds,a\ngadzooks,a@\negad,b\n",
		"id,単語,カテゴリ\r\n1,zounds,a\r\n2,gadzooks,b@\r\n3,egad,a\r\n",
		"id\tword\n1\tzounds\n2\tgadzooks@\n3\tegad\n",
		"\ufeffword,note\nzounds,a\ngadzooks,\"two\nlines\"@\negad,b\n",
		"1,zounds\n2,gadzooks@\n3,egad\n",
		"zounds,3,old\ngadzooks,1,old@\negad,2,old\n",
		"1. zounds\r\n2. gadzooks@\r\n3. egad\r\n",
		"1、zounds\n2、gadzooks@\n3、egad\n",
		"- zounds\n- gadzooks@\n- egad\n",
		"\"zounds\",\n\"gadzooks\",@\n\"egad\"\n",
	} {
		for added, want := range map[string]string{
			"":                                 "",
			"!my zounds\n!egad, sir\n# a, b\n": "/!my zounds/!egad, sir",
			"%default severity=1\nfie\tmatch=exact\nalack\t# old\n": "/fie/alack",
		} {
			body := strings.Replace(frame, "@", "\tseverity=4 action=block", 1) + added
			if words, output := wordsOf(t, "t.txt", body); words != "zounds/gadzooks/egad"+want {
				t.Errorf("%q: %q; %s", body, words, output)
			}
			contains(t, must(t, "test", write(t, "t.txt", "%list 1\n"+body), "gadzooks"), "block, severity 4")
		}
	}
}

func TestPhrasesWithOptionsAreNoRows(t *testing.T) {
	for body, want := range map[string]string{
		"oh, my, word\taction=block\n":                     "oh, my, word",
		"hello, fool\tseverity=3\nbye, fool\tseverity=3\n": "hello, fool/bye, fool",
		"1. zounds\n2. egad\n2 girls\tseverity=3\n":        "zounds/egad/2 girls",
		"zounds, gadzooks, egad\n!egad, sir, no\n":         "zounds/gadzooks/egad/!egad, sir, no",
	} {
		if words, output := wordsOf(t, "t.txt", body); words != want {
			t.Errorf("%q: %q; %s", body, words, output)
		}
	}
}

func TestDirectivesThatASpreadsheetSaved(t *testing.T) {
	list := write(t, "t.csv", "\ufeff%list 1,,\r\n%language en,,\r\n\"%default category=a,b\",,\r\nid,word,n\r\n1,zounds,x\r\n2,egad,y\r\n")
	contains(t, must(t, "test", list, "zounds"), "severity 2, a, b)")
}

func TestShortListInCodePage(t *testing.T) {
	for text, want := range map[string]string{
		"1. дурак\r\n2. сука\r\n3. идиот\r\n4. козёл\r\n5. мразь\r\n": "read as Windows-1251",
		"дурак\r\n": "its encoding cannot be told; save it as UTF-8",
	} {
		raw, err := charmap.Windows1251.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		_, output := wordsOf(t, "t.txt", raw)
		contains(t, output, want)
	}
}

func TestIneffectiveMarksAreReported(t *testing.T) {
	for body, want := range map[string]string{
		"|バカ|\n":      `| does not keep "バカ" from matching`,
		"バカ\n！バカンス\n": "if it is meant as a mark, write !",
		"zounds＊\n":   "if it is meant as a mark, write *",
	} {
		_, output := wordsOf(t, "t.txt", body)
		contains(t, output, want)
	}
	if _, output := wordsOf(t, "t.txt", "|zounds|\nバカ\n死ね！\n"); output != "" {
		t.Error(output)
	}
	contains(t, must(t, "test", write(t, "t.txt", "%list 1\n|バカ|\n!バカンス\n"), "バカンス", "aバカ", "バカヤロー"), "pass    バカンス", "pass    aバカ", "mask    バカヤロー")
}

func TestFileTriedAsMessageIsReported(t *testing.T) {
	list := write(t, "t.txt", words)
	_, output, err := invoke(t, "", "test", list, list, "hello")
	if err != nil || strings.Count(output, "is tried as a message") != 1 {
		t.Errorf("%q, %v", output, err)
	}
}
