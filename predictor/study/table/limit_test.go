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
