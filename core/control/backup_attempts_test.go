package control_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestForkStaysOpenUntilItsJobResolvesIt(t *testing.T) {
	// Each attempt is its actor, its location and its result. The value has the locations with an open fork.
	for attempts, want := range map[string]string{
		"a:x:refused":                      "x",
		"a:x:forked a:x:begun":             "",
		"a:x:refused a:new:begun":          "",
		"a:y:begun a:x:refused a:y:begun":  "x",
		"a:x:refused b:x:begun":            "x", // another machine has its own folder of that name
		"a:x:refused a::begun":             "x",
		"a:x:begun a:y:forked a:x:refused": "y x",
	} {
		var list []control.BackupAttempt
		for i, attempt := range strings.Fields(attempts) {
			fields := strings.Split(attempt, ":")
			record := &rpc.AuditRecord{Index: uint64(i), Actor: fields[0], Action: "backup_" + fields[2]}
			list = append(list, control.BackupAttempt{AuditRecord: record, Location: fields[1]})
		}

		var open []string
		for _, attempt := range control.OpenForks(list) {
			open = append(open, attempt.Location)
		}
		if got := strings.Join(open, " "); got != want {
			t.Errorf("%s: got %q, want %q", attempts, got, want)
		}
	}
}
