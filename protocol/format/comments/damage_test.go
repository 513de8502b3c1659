package comments

import (
	"strings"
	"testing"
)

func TestHopelessFileIsRefusedEarly(t *testing.T) {
	const tooDamaged = "too damaged to read"
	repeat := strings.Repeat

	for _, c := range []struct {
		name, file, want string
		maxEntries       uint64
	}{
		{"nested rows", "[" + repeat("[1,", 100_000), tooDamaged + " from entry 1 on", 1000},
		{"nested rows among good ones", "[" + repeat("[1,"+row+",", 10_000), tooDamaged, 1000},
		{"nested documents", exported + "\n" + repeat(`{"a":`, 60_000), tooDamaged + " from line 2 on", 1000},
		{"overlapping BSON", repeat("\x00\x00\x01\x00\x07_id\x00player\x00", 20_000), tooDamaged, 1000},
		{"open elements", repeat(`<d p="`, 200_000), tooDamaged, 110_000},
		{"other JSON Lines", repeat(`{"a":1}`+"\n", 200_000), "unsupported format", 110_000},
	} {
		reader, err := NewReader(strings.NewReader(c.file))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		for reader.Scan() {
			continue
		}

		if err := reader.Err(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", c.name, err, c.want)
		}
		if reader.entries > c.maxEntries {
			t.Errorf("%s: read %d entries, want at most %d", c.name, reader.entries, c.maxEntries)
		}
	}
}

func TestScatteredDamageIsSkipped(t *testing.T) {
	// Each row that is not closed seems to contain all later ones.
	stretch := row[:len(row)-1] + "," + strings.Repeat(row+",", 200)
	file := "[" + strings.Repeat(stretch, 100) + row + "]"

	list, causes, err := readAll(strings.NewReader(file))
	if len(list) != 20_001 || causes != "malformed:100@1" || err != nil {
		t.Errorf("got %d comments, %q and %v; want 20001, with 100 malformed ones", len(list), causes, err)
	}
}
