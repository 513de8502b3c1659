package textfile_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

func TestLimitAppliesToPipe(t *testing.T) {
	for text, fits := range map[string]bool{"1234": true, "12345": false} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Close() })
		_, err = w.WriteString(text)
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		got, err := textfile.ReadFile(fmt.Sprint("/dev/fd/", r.Fd()), 4)
		if (err == nil) != fits || fits && string(got) != text {
			t.Errorf("%q with a limit of 4 bytes: %q, %v", text, got, err)
		}
	}
}
