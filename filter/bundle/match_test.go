package bundle_test

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"io"
	"os"
	"testing"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
)

// The file is in the form of release 0.2.0, with the words hell, バカ and "#match 0".
func TestOlderBundleKeepsItsMeaning(t *testing.T) {
	data, err := os.ReadFile("testdata/0.2.0.bundle")
	if err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Unverified(data)
	if err != nil {
		t.Fatal(err)
	}
	checkActions(t, b, map[string]filter.Action{"he'll": filter.Mask, "ばか": filter.Mask, "oh he'll": filter.Pass})
}

func checkActions(t *testing.T, b *bundle.Bundle, actions map[string]filter.Action) {
	t.Helper()
	f, err := filter.Compile(b.Entries(), filter.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range actions {
		if got := f.Judge([]byte(text), 0).Action; got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

// Release 0.3.0 compiled and signed the file, in format 2: hell is normal, バカ loose and zounds exact.
func TestBundleOfFormat2KeepsItsMeaning(t *testing.T) {
	data, err := os.ReadFile("testdata/0.3.0.bundle")
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile("testdata/0.3.0.pub")
	if err != nil {
		t.Fatal(err)
	}
	keys, err := bundle.ParsePublicKeys(pem)
	if err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(data, keys)
	if err != nil {
		t.Fatal(err)
	}
	checkActions(t, b, map[string]filter.Action{
		"h3ll": filter.Mask, "he'll": filter.Pass, "ばか": filter.Mask, "zounds": filter.Block, "z0unds": filter.Pass,
	})
}

// Edges of 0.2.0 accept format 1 only, and refuse a list with an option that they do not know.
func TestOlderEdgesRefuseOnlyExactEntries(t *testing.T) {
	for source, format := range map[string]uint16{
		"a\nb\tmatch=loose\nA\n!c\nd\tmatch=legacy\n\\#match 0\n": 1,
		"%match loose\na\nb\tmatch=exact\n":                       2,
	} {
		l := parse(t, "l", source)
		data, err := bundle.Make(manifest, []*filter.List{l}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := binary.BigEndian.Uint16(data[8:]); got != format {
			t.Errorf("%q: format %d, want %d", source, got, format)
		}
		stored, err := io.ReadAll(flate.NewReader(bytes.NewReader(data[22+binary.BigEndian.Uint32(data[10:]):])))
		if err != nil || bytes.Contains(stored, []byte("match=")) || bytes.Contains(stored, []byte("%match")) {
			t.Errorf("%q is stored as %q, %v", source, stored, err)
		}
		b, err := bundle.Unverified(data)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := filter.AppendList(nil, b.Lists[0]), filter.AppendList(nil, l); !bytes.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// Releases 0.3.0 and 0.4.0 compiled the files from this list.
func TestOnlyNewBundlesRespectAlphabets(t *testing.T) {
	const source = "%language vi\ncặc\nsik\tlanguage=tr match=exact\n자지\tlanguage=ko\npis\tlanguage=es\n"
	open := func(data []byte, err error) *bundle.Bundle {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		b, err := bundle.Unverified(data)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	old := open(os.ReadFile("testdata/0.3.0-alphabets.bundle"))
	remade := open(bundle.Make(manifest, old.Lists, nil))
	released := open(os.ReadFile("testdata/0.4.0-alphabets.bundle"))
	fresh := open(bundle.Make(manifest, []*filter.List{parse(t, "l", source)}, nil))
	for b, want := range map[*bundle.Bundle]filter.Action{old: filter.Mask, remade: filter.Mask, released: filter.Pass, fresh: filter.Pass} {
		checkActions(t, b, map[string]filter.Action{"cặc": filter.Mask, "các": want, "sık": want, "혼자 지내요": want, "pls": want, "p i s t a": want})
	}
	old.Lists[0].Entries[1].IgnoreAlphabet = false
	if _, err := bundle.Make(manifest, old.Lists, nil); err == nil {
		t.Error("a list with both kinds of entries is accepted, but cannot be stored")
	}
}
