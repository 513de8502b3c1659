package comments

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"go.mongodb.org/mongo-driver/v2/bson"
)

const (
	row      = `[1.5,1,255,"ann","&lt;a&#x2f;"]`
	exported = `{"_id":{"$oid":"5f5e10000000000000000001"},"player":"v","author":"ann","time":1.5,"text":"<a/","color":255,"type":1,"ip":"::1","date":1.6E+12,"__v":0}`
)

// dumped returns the document exported as BSON.
func dumped(t testing.TB) string {
	t.Helper()
	var raw bson.Raw
	if err := bson.UnmarshalExtJSON([]byte(exported), false, &raw); err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestDPlayerFormats(t *testing.T) {
	const old = `{"_id":"5f5e10000000000000000001","player":["v"],"author":"ann","time":1.5,"text":"&lt;a&#x2f;","color":"#00f","type":"top"}`
	for name, file := range map[string]string{
		"v3":         `{"code":0,"data":[` + row + `]}`,
		"v2":         `{"danmaku": [ [1.5,1,"#00f","ann","&lt;a/"] ], "code": 0}`,
		"v1":         `{"code":1,"danmaku":[` + old + `]}`,
		"bare list":  "[" + row + "]",
		"lines":      exported + "\n",
		"array":      "[" + exported + "]\n",
		"pretty":     strings.ReplaceAll(exported, ",", ",\r\n\t"),
		"canonical":  bson.Raw(dumped(t)).String(),
		"old server": old,
		"BSON":       dumped(t),
	} {
		want := Comment{AtMS: 1500, Text: "<a/", Mode: "top", Color: "#0000ff", User: "ann", Name: "ann"}
		if strings.Contains(file, "_id") {
			want.ID, want.WrittenMS = "5f5e10000000000000000001", 1600000000000
		}
		want.Identify()
		list, causes, err := readAll(iotest.OneByteReader(strings.NewReader(file)))
		if err != nil || causes != "" || !slices.Equal(list, []Comment{want}) {
			t.Errorf("%s: got %+v, %q, %v", name, list, causes, err)
		}
	}
}

func TestDamageIsCounted(t *testing.T) {
	elements, document := strings.Repeat(plain+"a</d>\n", 9000), dumped(t)
	for _, c := range [][2]string{
		{"<i>" + plain + "<![CDATA[b</d>\n" + elements + "</i>", "9000 malformed:1@1"},
		{"<i>\n<![CDATA[\n" + elements + "</i>", "0 unclosed_section:9000@2 cut"},
		{"<i>" + plain + "a</d>\n<!--" + elements + "</i>", "1 unclosed_section:9000@2 cut"},
		{"[" + row + "," + row[:14] + strings.Repeat(","+row, 9000) + "]", "9001 malformed:1@2"},
		{"[" + row[:len(row)-1] + "," + row + "," + row + "]", "2 malformed:1@1"},
		{"[" + row + "," + row[:14], "1 malformed:1@2 cut"},
		{`[[1,0,0,"a","` + strings.Repeat("x", 2*MaxEntry) + `"],` + row + "]", "1 huge_entry:1@1"},
		{exported[:60] + "\n" + exported[:90] + "\n" + exported, "1 malformed:2@1"},
		{document + document[:40] + document + "\xff" + document[1:] + document + document[:30], "3 malformed:3@2 cut"},
	} {
		list, causes, err := readAll(strings.NewReader(c[0]))
		if got := fmt.Sprint(len(list), " ", causes); got != c[1] || err != nil {
			t.Errorf("%.90q: got %q, %v; want %q", c[0], got, err, c[1])
		}
	}
}

func TestVariantIDsAreStable(t *testing.T) {
	list, _, _ := readAll(strings.NewReader(plain + "b</d>" + plain + "a</d>" + plain + "b</d>"))
	if len(list) != 3 || list[0].ID != "7" || list[1].ID != "7:ca978112ca" || list[2].ID != "7" || list[1].BaseID() != "7" {
		t.Errorf("got %+v", list)
	}
}

func TestDamagedBSONLosesOneDocument(t *testing.T) {
	document := dumped(t)
	for at := range len(document) {
		for _, b := range []string{"\x00", "\x05", "\x7f", "\xff"} {
			list, causes, err := readAll(strings.NewReader(document + document[:at] + b + document[at+1:] + document))
			if err != nil || len(list) < 2 || len(list) == 2 && causes == "" {
				t.Errorf("%q at byte %d: %d comments, %q, %v", b, at, len(list), causes, err)
			}
		}
	}
}
