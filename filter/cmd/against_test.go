package cmd

import (
	"encoding/json"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func tryChat(t *testing.T, chat string, flags ...string) (checkView, error) {
	t.Helper()
	var v checkView
	out, _, err := invoke(t, chat, append([]string{"check", write(t, "t.txt", words), "--against", "-", "-o", "json"}, flags...)...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &v)
	}
	return v, err
}

// Each file has three messages, of which one has a hit. A user's name is no message.
func TestChatAsSitesExportIt(t *testing.T) {
	const lines = "[12:00] hello\r\n\r\noh, zounds\r\nbye\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(lines)
	if err != nil {
		t.Fatal(err)
	}
	for name, chat := range map[string]string{
		"lines":      lines,
		"UTF-16":     wide,
		"Macintosh":  "hello\roh, zounds\rbye\r",
		"history":    "\ufeff[\n {\"seq\":1,\"sender\":\"gadzooks\",\"text\":\"hello\"},{\"retracts\":1},{\"text\":\"oh, \\u007aounds\"},{\"text\":\"bye\"}]",
		"JSON lines": "{\"message\":{\"body\":\"hello\"}}\n{\"message\":{\"body\":\"zounds\"}}\n{\"message\":{\"body\":\"bye\"}}\n",
		"strings":    `["hello","zounds","bye"]`,
		"CSV":        "user,Text,n\ngadzooks,hello,1\nb,\"oh,\nzounds\",2\nc,bye,3\n",
		"Japanese":   "名前,コメント\ngadzooks,hello\nb,zounds\nc,bye\n",
		"Russian":    "Ник;Сообщение\ngadzooks;hello\nb;zounds\nc;bye\n",
		"TSV":        "message\tuser\n\"hello\tgadzooks\nzounds\tb\nbye\tc\n",
	} {
		v, err := tryChat(t, chat)
		if err != nil || v.Against.Messages != 3 || v.Against.Hits != 1 || v.Against.Verdicts["block"] != 1 || len(v.Problems) > 0 {
			t.Errorf("%s: %+v, %q, %v", name, v.Against, v.Problems, err)
		}
	}
	if v, err := tryChat(t, "who;said\nzounds;hello\nb;gadzooks\n", "--field", "said"); err != nil || v.Against.Hits != 1 || v.Against.Top[0].Word != "gadzooks" {
		t.Errorf("--field: %+v, %v", v.Against, err)
	}
}

func TestUnreadableChatIsReported(t *testing.T) {
	long := strings.Repeat("x", 2*maxLine)
	for chat, want := range map[string]string{
		"":                                   "no messages",
		`[{"said":"zounds"}]`:                "--field",
		`[{"text":"a"},{"text":`:             "invalid JSON",
		"SEQ  TIME  SENDER  KIND  TEXT\n":    "-o json",
		"// export\n[\"a\"]":                 "remove what is not JSON",
		"\x1f\x8b\x08":                       "gunzip",
		long:                                 "more than 1 MiB",
		`["` + long:                          "more than 1 MiB",
		"id,text\n1,a\n2,\"" + long:          "more than 1 MiB",
		"id,text\n1,a\n2,a\n3\n4,\"a\n5,b\n": "skipped 3 rows",
		"n,text\n1,\x83o\x83J\n2,hello\n":    "encoding cannot be told",
		"[{\"text\":\"\x83o\x83J\"}]":        "encoding cannot be told",
		"who,said\na,b\nc,d\n":               `add a header if "who,said" is none`,
		"a\t1\nb\t2\nc\t3\n":                 "looks like a table",
		"h\u00e9llo\n\xff\n":                 "invalid UTF-8 in 1 message",
	} {
		v, err := tryChat(t, chat)
		if err != nil {
			v.Problems = []string{err.Error()}
		}
		contains(t, strings.Join(v.Problems, "\n"), want)
	}
}

func TestHitsAreShownWithExamplesAndARemedy(t *testing.T) {
	list := write(t, "t.txt", words)
	chat := write(t, "chat.txt", "zounds a\nZounds b\nzounds c zounds\nz0unds \x1b[2J\u009b\u202e\n"+strings.Repeat("so ", 99)+"gadzooks\nhello\n")
	out := must(t, "check", list, "--against", chat)
	contains(t, out, "5 of 6 messages hit (83.33 %), block 4, mask 1", "     4  zounds (", `"z0unds" in: z0unds \x1b[2J`,
		"add match=exact for the 1 in other spellings", `"gadzooks" in: …so so`, "if innocent: add an exception")
	out += must(t, "check", list, "--against", chat, "-o", "json")
	if strings.ContainsAny(out, "\x1b\u009b\u202e") {
		t.Errorf("control characters of a user reach the terminal: %q", out)
	}
	contains(t, must(t, "check", list, "--against", chat, "--top", "1"), "and 1 more entry")
}
