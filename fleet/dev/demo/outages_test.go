package demo

import (
	"errors"
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/fleet/drill"
)

func TestDescribeResult(t *testing.T) {
	tests := map[string]struct {
		printed string
		failure error
		want    string
	}{
		"passed": {
			printed: `{"account": {"acknowledged": 420, "lost": 0, "viewer_silence_ms": 3140}}`,
			want:    "Longest silence: 3.1 s. Messages lost: 0 of 420.",
		},
		"failed": {
			printed: `{"account": {"acknowledged": 400, "lost": 3, "viewer_silence_ms": 12000}}`,
			failure: fmt.Errorf("%w: too slow", drill.ErrMissed),
			want:    "Longest silence: 12.0 s. Messages lost: 3 of 400.\nCause: too slow",
		},
		"log not read": {
			printed: `{"account": {"acknowledged": 400, "viewer_silence_ms": 2000}}`,
			failure: fmt.Errorf("%w: no log", drill.ErrMissed),
			want:    "Longest silence: 2.0 s. Messages lost: unknown.\nCause: no log",
		},
		"refused": {
			failure: errors.New("a node is down"),
			want:    "There are no measurements.\nCause: a node is down",
		},
	}
	for name, test := range tests {
		if got := describeResult([]byte(test.printed), test.failure); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
