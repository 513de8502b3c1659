package comments

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/barrage-im/barrage/protocol"
)

// readAll returns a file's comments, and its causes as name:count@line.
func readAll(file io.Reader) (list []Comment, causes string, err error) {
	r, err := NewReader(file)
	if err != nil {
		return nil, "", err
	}
	for r.Scan() {
		list = append(list, r.Comment)
	}
	for _, c := range slices.Concat(r.Skipped, r.Changed) {
		causes += fmt.Sprintf("%s:%d@%d ", c.Name, c.Count, c.First)
	}
	if r.Truncated {
		causes += "cut"
	}
	return list, strings.TrimSpace(causes), r.Err()
}

const plain = `<d p="1.5,1,25,16777215,1600000000,0,ann,7">`

func TestOneEntry(t *testing.T) {
	with := func(change func(*Comment)) *Comment {
		c := &Comment{AtMS: 1500, Text: "a", User: "ann", WrittenMS: 1600000000000, ID: "7"}
		change(c)
		return c
	}
	text := func(s string) *Comment { return with(func(c *Comment) { c.Text = s }) }
	for _, c := range []struct {
		entry  string
		want   *Comment
		causes string
	}{
		{plain + `a &amp;lt; &#x4f60;&#22909; &#55357;&#56832;</d>`, text("a &lt; 你好 😀"), ""},
		{plain + " R&D <3 <b>x</b> &#\r\n</d>", text(" R&D <3 <b>x</b> &#\n"), ""},
		{plain + "<![CDATA[</d>&amp;]]>&amp;</d>", text("</d>&amp;&"), ""},
		{plain + "a\x08&#1;</d>", text("a"), "bad_characters:1@1"},
		{plain + "你好你好\xff</d>", text("你好你好"), "bad_characters:1@1"},
		{plain + "\xc7\xb0\xb7\xbd\xb8\xdf\xc4\xdc 666</d>", nil, "bad_encoding:1@1"}, // too little GBK to recognise it
		{`{"at_ms":1,"text":"` + "\xc7\xb0\xb7\xbd" + `"}`, nil, "bad_encoding:1@1"},
		{`<!DOCTYPE i [<!ENTITY e '` + plain + `b</d>'>]><!-- ` + plain + "c</d> -->\n" + plain + "&e;</d>", text("&e;"), "unknown_entity:1@2"},
		{"<d\n user='A\"n>n' p = '1.4999,5,36,255,1600000000123,0,ann,7,11' raw=\"[1]\">a</d >x</d>", with(func(c *Comment) {
			c.Mode, c.Size, c.Color, c.WrittenMS, c.Name, c.Text = "top", 36, "#0000ff", 1600000000123, `A"n>n`, "a</d >x"
		}), ""},
		{`<d p="1.5,6,200,-65536,1600000000,0,ann,7">a</d>`, with(func(c *Comment) { c.Size, c.Color = 64, "#ff0000" }), "other_mode:1@1 bad_size:1@1"},
		{`<d p="1.5,4,0,red,12,0,ann,7">a</d>`, with(func(c *Comment) { c.Mode, c.WrittenMS = "bottom", 0 }), "bad_color:1@1 bad_date:1@1"},
		{`<d p="1.5,1,25,16777215,1600000000,0,0,7" uid="42">a</d>`, with(func(c *Comment) { c.User = "42" }), ""},
		// Derived ids and users must stay the same in every version.
		{`<d p="1.5,1,25,16777215,1600000000,0,[site]ann,0">a</d>`, with(func(c *Comment) { c.User, c.ID = "imported:186a6e7732124526", "a551187881852d8f" }), "bad_user:1@1"},
		{`<d p="1.5">a</d>`, &Comment{AtMS: 1500, Text: "a", User: "imported:unknown", ID: "cf6d9263cf71ceca"}, "missing_fields:1@1 bad_user:1@1"},
		{`<d p="1.5,1,65280,ann">a</d>`, &Comment{AtMS: 1500, Text: "a", Color: "#00ff00", User: "ann", ID: "cf6d9263cf71ceca"}, "missing_fields:1@1"},
		{`<d p="1.5,1,65280">a</d>`, &Comment{AtMS: 1500, Text: "a", Color: "#00ff00", User: "imported:unknown", ID: "cf6d9263cf71ceca"}, "missing_fields:1@1 bad_user:1@1"},
		{`<d p="1.5,1,255,ann">a</d>`, &Comment{AtMS: 1500, Text: "a", Color: "#0000ff", User: "imported:unknown", ID: "cf6d9263cf71ceca"}, "missing_fields:1@1 bad_user:1@1"},
		{`<d p="1.5,1,36,255">a</d>`, &Comment{AtMS: 1500, Text: "a", Size: 36, Color: "#0000ff", User: "imported:unknown", ID: "cf6d9263cf71ceca"}, "missing_fields:1@1 bad_user:1@1"},
		{plain + "<![CDATA[b</d>" + plain + "<![CDATA[a]]></d>", text("a"), "malformed:1@1"},
		{`<d p="1,7,25,0,0,0,ann,7">[0,0]</d><d p="1,8">x</d>`, nil, "special_mode:2@1"},
		{`<d p="-1">a</d><d p="NaN">a</d><d p="172801">a</d><d>a</d>`, nil, "bad_position:4@1"},
		{plain + `</d><d p="1"/><gift ts="1"/><sc ts="2">thanks</sc>`, nil, "no_text:2@1 not_a_comment:2@1"},
		{plain + strings.Repeat("好", 334) + "</d>", nil, "long_text:1@1"},
		{plain + strings.Repeat("x\n", MaxEntry) + "</d>" + plain + "a</d>", text("a"), "huge_entry:1@1"},
		{plain + "open\n" + `<d p="1>b</d>` + plain + "a</d>", text("a"), "malformed:2@1"},

		{`{"at_ms":1500.0,"text":"\u0008\r ","user":"ann","written_ms":"1600000000","id":7,"mode":null}`, text("\b\r "), ""},
		{`{"at_ms":1500,"text":"a","user":"ann","written_ms":1600000000000,"id":"7","color":"#F00","likes":[1]}`, with(func(c *Comment) { c.Color = "#ff0000" }), "unknown_member:1@1"},
		{`{"seq":7,"time_ms":1600000000000,"sender":"ann","text":"a","danmaku":{"at_ms":1500}}`, text("a"), ""},
		{"{\n\n" + `{"at_ms":null,"text":"a"}` + "\n{} x\n", nil, "malformed:2@1 bad_position:1@3"},
		{`{"text":"` + strings.Repeat("x", 2*MaxEntry) + "\"}\n" + `{"at_ms":1}`, nil, "huge_entry:1@1 no_text:1@2"},
	} {
		file := c.entry
		if file[0] == '<' {
			file = "<i>" + file + "</i>"
		}
		list, causes, err := readAll(strings.NewReader(file))
		if err != nil || causes != c.causes || c.want == nil && list != nil || c.want != nil && !slices.Equal(list, []Comment{*c.want}) {
			t.Errorf("%.100q:\n got %+v, %q, %v\nwant %+v, %q", c.entry, list, causes, err, c.want, c.causes)
		}
	}
}

func TestPackagingDoesNotMatter(t *testing.T) {
	file := "<?xml version=\"1.0\"?>\n<i>\n" + strings.Repeat(plain+"你好<![CDATA[<]]>\n!</d><!-- "+plain+"x</d> -->\n", 700) + "</i>\n"
	var zipped, deflated bytes.Buffer
	raw, _ := flate.NewWriter(&deflated, flate.BestSpeed)
	for _, w := range []io.WriteCloser{gzip.NewWriter(&zipped), raw} {
		if _, err := io.WriteString(w, file); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
	}
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(file)
	for name, text := range map[string]string{
		"plain": file, "Windows": "\ufeff" + strings.ReplaceAll(file, "\n", "\r\n"), "UTF-16": wide, "gzip": zipped.String(), "deflate": deflated.String(),
	} {
		list, causes, err := readAll(iotest.OneByteReader(strings.NewReader(text)))
		if err != nil || causes != "" || len(list) != 700 || len(slices.Compact(list)) != 1 || list[0].Text != "你好<\n!" {
			t.Errorf("%s: %d comments, %q, %v", name, len(list), causes, err)
		}
	}
	if list, causes, err := readAll(bytes.NewReader(zipped.Bytes()[:zipped.Len()-40])); err != nil || len(list) == 0 || !strings.HasSuffix(causes, "cut") {
		t.Errorf("a part of a compressed file: %d comments, %q, %v", len(list), causes, err)
	}
}

func TestTruncatedAndForeignFiles(t *testing.T) {
	const line = `{"at_ms":1,"text":"a","user":"ann"}` + "\n"
	for file, want := range map[string]string{
		"<i>" + plain + "a</d>":                 "1 cut <nil>",
		"<i>" + plain + "a</d>\n" + plain + "b": "1 malformed:1@2 cut <nil>",
		line + line[:20]:                        "1 malformed:1@2 cut <nil>",
		line + `{"error":"it is incomplete"}`:   "1 cut <nil>",
		"":                                      "0  <nil>",
		XMLHeader + XMLFooter:                   "0  <nil>",
		"<html><div>404</div></html>":           "neither",
		"[" + line + "]":                        "neither",
		"time,text\n1,a":                        "neither",
		`{"time":1}`:                            "0  unsupported format",
		`{"replayChatItemAction":{}}`:           "yt-dlp",
		`{"comments":[{"content_offset_seconds":1}]}`: "Twitch",
		archiveMagic:           "--archive",
		`{"code":0,"data":[]}`: "0  <nil>",
		"PK\x03\x04":           "ZIP",
	} {
		list, causes, err := readAll(strings.NewReader(file))
		if got := fmt.Sprint(len(list), " ", causes, " ", err); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
	if _, err := io.ReadAll(&limited{from: strings.NewReader("four"), left: 3}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a stream above the limit: %v", err)
	}
}

// Whatever a file has, its comments are valid, and survive being written and read again.
func FuzzFiles(f *testing.F) {
	f.Add("<i>" + plain + " <b>\"a\"</b>&amp;amp;]]>\n\t&#13;</d></i>")
	f.Add(`{"at_ms":172800000,"text":"\u0001\r\n\uffff","user":"o'neil","name":"A","mode":"top","color":"#000000","size":12}`)
	f.Add(`{"code":0,"data":[` + row + "]}")
	f.Add(exported)
	f.Add(dumped(f))
	f.Fuzz(func(t *testing.T, file string) {
		list, _, _ := readAll(strings.NewReader(file))
		for _, c := range list {
			if err := errors.Join(protocol.CheckDanmaku(c.Danmaku()), protocol.CheckUser(c.User)); err != nil {
				t.Fatal(err)
			}
			line, _ := json.Marshal(c)
			if again, causes, _ := readAll(bytes.NewReader(line)); !slices.Equal(again, []Comment{c}) || causes != "" {
				t.Errorf("%s became %+v, %s", line, again, causes)
			}
			element := AppendXML(nil, c)
			again, _, _ := readAll(bytes.NewReader(element))
			if err := xml.Unmarshal(element, new(string)); err != nil || len(again) != 1 || !bytes.Equal(AppendXML(nil, again[0]), element) {
				t.Errorf("%q became %+v, %v", element, again, err)
			}
		}
	})
}
