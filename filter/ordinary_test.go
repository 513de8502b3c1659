package filter_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
)

// finds reports whether the lines of a list match a text, and fails if the engines or the
// methods disagree.
func finds(t *testing.T, lines string, m filter.Match, text string) bool {
	t.Helper()
	entries := matching(listed(t, strings.Split(lines, "\n")), m)
	f := compile(t, entries, "folded")
	found := len(f.Scan(nil, []byte(text))) > 0
	if judged := compile(t, entries, "cloudflare").Judge([]byte(text), 0).Action != filter.Pass; judged != found ||
		found == (string(f.AppendMasked(nil, []byte(text), 0)) == text) {
		t.Errorf("%q, %v, in %q: Scan, Judge and AppendMasked disagree", lines, m, text)
	}
	return found
}

// Each kind of ordinary writing passes by default, and is found by a loose entry and by the
// entries of older bundles. The disguises next to it are still found.
func TestOrdinaryWritingIsNoEvasion(t *testing.T) {
	for _, c := range []struct{ list, ordinary, disguised string }{
		{"バカ", "起きたばかりです|なんかばカラフル", "お前はバカだ|ﾊﾞｶ|バ★カ|バ カ"},
		{"ばか", "バカンスに行く", "ほんとバカだね|ばか"},
		{"かす", "本当ですか！すごい|行こうか。すぐに|「まだか」、すみません", "か☆す|かす。す|か。かす"},
		{"あなる", "まあ、なるようになる|ああ、なるほど", "あ、な、る"},
		{"アスペ", "マリア・スペンサー", "ア・ス・ペ"},
		{"幹", "衣服还没干|乾杯", "幹！"},
		{"干", "幹部", "干"},
		{"柒\n柒頭", "七点见|七头牛", "柒|柒头"},
		{"賤\n賭博\n幹你", "", "真贱|赌博|干你"},
		{"性爱", "他有个性，爱唱歌|有个性,爱笑|个性...爱笑|个性……爱笑", "性.爱|性*爱|性 爱|性愛"},
		{"你好，傻瓜", "", "你好，傻瓜|你好，傻*瓜"},
		{"g点", "9点开始", "G点|ｇ点"},
		{"hell\nwhore\nshell", "he'll see|He’ll see|who're they|she`ll go", "h.e.l.l|h'e'l'l|he.ll|wh0re|HELL's bells"},
		{"raping\nnobs\nasses", "stop rapping|hi NOOBS|we assess it", "rappping|n0obs|rraping|rapingg|rappinng"},
		{"poof", "ppPoof", "pppoof|PPPOOF"},
		{"ass\nsm", "wait 4.5s|45s left|5m away|5M", "4ss|a55|@ss|4s5"},
		{"boob\n69", "6.9 points|at 6:9", "69|6-9|b00b"},
		{"не\nсор\nрот", "he is late|a COP|the pot", "нe|cор|р0т"},
		{"cop\npoker", "вынеси сор", "сoр|роkеr|ｃｏｐ"},
		{
			"ass\nporn\nspam.io", "https://example.com/v/x-ass_9|see example.com/a/ass|www.example.com?q=ass|https://as.s.example.com",
			"https://porn.example.com/a|https://example.com/a ass|https://example.com/的ass|https://example.com/?to=spam.io|kick/ass|ok.then/ass",
		},
	} {
		for text := range strings.FieldsFuncSeq(c.ordinary, func(r rune) bool { return r == '|' }) {
			for m, want := range map[filter.Match]bool{filter.Exact: false, filter.Normal: false, filter.Loose: true, filter.Legacy: true} {
				if finds(t, c.list, m, text) != want {
					t.Errorf("%q, %v, in %q: found is %v", c.list, m, text, !want)
				}
			}
		}
		for text := range strings.SplitSeq(c.disguised, "|") {
			if !finds(t, c.list, filter.Normal, text) {
				t.Errorf("%q is not found in %q", c.list, text)
			}
		}
	}
}

func TestExceptionInHiraganaLeavesKatakanaAlone(t *testing.T) {
	if !finds(t, "バカ\n!ばか", filter.Normal, "お前はバカだ") {
		t.Error("the exception switches the word off")
	}
}

func TestExactEntryIsFoundOnlyAsWritten(t *testing.T) {
	for _, c := range []struct{ list, same, other string }{
		{"shit", "oh SHIT!|sh\u200bit", "sh1t|s.h.i.t|shiiit|shït|ｓｈｉｔ|shitty|shit\u0301"},
		{"shit*", "shitty", "sh1tty"},
		{"año", "AÑO|an\u0303o", "ano"},
		{"café", "cafe\u0301", "cafe"},
		{"some phrase", "Some  phrase", "somephrase|some-phrase"},
		{"$pam++", "$PAM++", "spam++"},
		{"Straße", "STRASSE|straße", "str4ße"},
		{"赌博", "去赌赌博博吧", "賭博|赌 博"},
		{"バカ", "バカ|ハ\u3099カ", "ばか"},
		{"сука", "СУКА", "cука"},
		{"حلمة", "حلمة", "حلمه|الحلمة"},
	} {
		for want, texts := range map[bool]string{true: c.same, false: c.other} {
			for text := range strings.SplitSeq(texts, "|") {
				if finds(t, c.list, filter.Exact, text) != want {
					t.Errorf("%q in %q: found is %v", c.list, text, !want)
				}
			}
		}
	}
}

func TestArabicPrefixesHideNoWord(t *testing.T) {
	const list = "حمار\nكلب\nغبية\nلص"
	for _, text := range []string{"هذا الحمار", "ياحمار", "وكلب", "والكلب", "للحمار", "كحمار", "اللص", "الْـحمار", "غبيه", "يا الغبيه"} {
		for m, want := range map[filter.Match]bool{filter.Normal: true, filter.Loose: true, filter.Legacy: false} {
			if finds(t, list, m, text) != want {
				t.Errorf("%v, in %q: found is %v", m, text, !want)
			}
		}
	}
	for _, text := range []string{"خلص", "بلص", "استحمار", "مالحمار", "الحمارة"} {
		if finds(t, list, filter.Normal, text) {
			t.Errorf("%q is another word", text)
		}
	}
	if finds(t, list+"\n!كلب البحر", filter.Normal, "وكلب البحر") {
		t.Error("a prefix hides the exception")
	}
}

// The default gives up only disguises with clause marks, numbers of seconds, and short words
// that are wholly in another alphabet. A loose entry gives up none.
func TestOtherEvasionsAreFoundAsBefore(t *testing.T) {
	entries := corpus.List()
	var f [3]*filter.Filter
	for i, m := range []filter.Match{filter.Legacy, filter.Loose, filter.Normal} {
		f[i] = compile(t, matching(entries, m), "")
	}
	for _, e := range corpus.Evasions() {
		for i := range entries {
			evaded, _ := e.Apply(entries[i].Word, uint64(i))
			text := []byte(corpus.Carry(evaded, uint64(i)))
			ordinary := strings.ContainsAny(evaded, "。、") || strings.Contains(evaded, "..") ||
				strings.TrimLeft(evaded, "0123456789") == "s" ||
				strings.HasSuffix(e.Name, "look-alikes") && len(entries[i].Word) <= 4
			if len(f[0].Scan(nil, text)) > 0 && (len(f[1].Scan(nil, text)) == 0 || !ordinary && len(f[2].Scan(nil, text)) == 0) {
				t.Errorf("%s: %q is not found in %q", e.Name, entries[i].Word, text)
			}
		}
	}
}

func TestMatchIsAnOptionOfEntriesAndLists(t *testing.T) {
	l, problems := filter.ParseList("l", []byte("%list 1\n%match loose\na\nb\tmatch=exact\n%default severity=3\nc\n!d\n!e\tmatch=normal\n%default match=exact\nf\n"))
	again, more := filter.ParseList("l", filter.AppendList(nil, l))
	if len(problems)+len(more) > 0 {
		t.Fatal(problems, more)
	}
	for i, want := range []filter.Match{filter.Loose, filter.Exact, filter.Loose, filter.Loose, filter.Normal, filter.Exact} {
		if l.Entries[i].Match != want || again.Entries[i].Match != want {
			t.Errorf("%s: %v, and %v in the canonical form; want %v", l.Entries[i].Word, l.Entries[i].Match, again.Entries[i].Match, want)
		}
	}
	for source, want := range map[string]string{
		"a\tmatch=yes":                      `match "yes": use exact, normal or loose`,
		"%match yes":                        `%match "yes": use exact, normal or loose`,
		"%default severity=3\n%match loose": "%match must be before the first %default line",
		"a\na\tmatch=exact":                 "that line has match=normal, this one match=exact",
	} {
		if _, problems := filter.ParseList("l", []byte("%list 1\n"+source)); !filter.Fatal(problems) || !strings.Contains(problems[0].Message, want) {
			t.Errorf("%q: %v, want %q", source, problems, want)
		}
	}
}
