package auditlog

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// With another digest, every cluster would take its own earlier backups for those of a clone.
func TestDigestNeverChanges(t *testing.T) {
	record := &rpc.AuditRecord{Index: 7, TimeMs: 1000, Actor: "ann", Action: "backup_begun", Detail: "room *"}

	if got, want := PointOf(record), (Point{Index: 7, Digest: 0x3e4e8532bc74e058}); got != want {
		t.Errorf("got %x, want %x", got, want)
	}
}
