package store

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

func TestUnreadablePositionIsRefused(t *testing.T) {
	stored := Position{Index: 7}.append(nil)
	if _, err := parsePosition(stored[:len(stored)-1]); !errors.Is(err, integrity.ErrCorrupt) {
		t.Errorf("a short one: got %v, want %v", err, integrity.ErrCorrupt)
	}

	stored[0]++
	if _, err := parsePosition(stored); !errors.Is(err, integrity.ErrNewerSchema) {
		t.Errorf("a newer one: got %v, want %v", err, integrity.ErrNewerSchema)
	}
}
