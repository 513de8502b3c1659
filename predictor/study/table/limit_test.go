package table

import (
	"errors"
	"runtime"
	"strings"
	"testing"
)

func TestOversizedTableIsRefusedEarly(t *testing.T) {
	for name, text := range map[string]string{
		"CSV":        strings.Repeat("1,2\n", maxRows+1),
		"pairs":      `{"name": "\"[", "values": [` + strings.Repeat("[1,2],", maxRows+1) + "[1,2]]}",
		"JSON lines": strings.Repeat("[1,2]\n", maxRows+1),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, _, err := Read(strings.NewReader(text), Options{})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, errTooLong) || used > 8*uint64(len(text)) {
			t.Errorf("%s: %v, with %d bytes for a text of %d", name, err, used, len(text))
		}
	}
}

func TestHopelessTableIsRefusedEarly(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"one line of commas", strings.Repeat(",", 2*maxLine), "line 1 has more than 1 MiB"},
		{"prose", strings.Repeat("a b c\n", 10*sampleRows), "line 400:"}, // not the last line
		{"many series", "[" + strings.Repeat("[[1,2],[2,3]],", 10*maxSeries) + "1]", "at least 100 series"},
	} {
		_, _, _, err := Read(strings.NewReader(c.text), Options{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", c.name, err, c.want)
		}
	}
}
