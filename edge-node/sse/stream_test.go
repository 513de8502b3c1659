package sse

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/wire"
)

// A reader resumes from the last id, so it must not be beyond messages that are still to come.
func TestIDOfTheFirstGap(t *testing.T) {
	for gap, want := range map[string]string{
		`{"first":2,"last":700,"reason":"slow","epoch":"a"}`: "id: a.700\n",
		`{"first":2,"reason":"epoch","epoch":"a"}`:           "id: a.900\n",
	} {
		s := stream{join: joinRequest{Join: &wire.Join{Since: new(uint64(1))}}}
		s.handle([]byte(`{"joined":{"epoch":"a","head":900,"gap":` + gap + `}}`))
		if !strings.Contains(string(s.out), want) {
			t.Errorf("want %q in %q", want, s.out)
		}
	}
}
