package serve

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core"
)

func TestStoppedBackupsAreNoticed(t *testing.T) {
	now := time.Now()
	a := backupTakers{"a": time.Hour}
	b := backupTakers{"b": time.Hour}

	for name, c := range map[string]struct {
		before  backupTakers
		survey  core.BackupSurvey
		after   backupTakers
		problem string
	}{
		"there were never any":      {nil, core.BackupSurvey{MaxAges: backupTakers{"a": 0}}, nil, "<nil>"},
		"a machine begins":          {nil, core.BackupSurvey{MaxAges: a}, a, "<nil>"},
		"another one takes over":    {a, core.BackupSurvey{MaxAges: b}, b, "<nil>"},
		"it restarts":               {a, core.BackupSurvey{Silent: []string{"a"}, Last: now}, a, "<nil>"},
		"it stays down":             {a, core.BackupSurvey{Silent: []string{"a"}, Last: now.Add(-2 * time.Hour)}, a, "overdue"},
		"it has lost its setting":   {a, core.BackupSurvey{MaxAges: backupTakers{"a": 0}, Last: now}, a, "as a did"},
		"it was removed":            {a, core.BackupSurvey{Silent: []string{"b"}, Last: now}, a, "as a did"},
		"an older release may take": {a, core.BackupSurvey{Incomplete: true}, a, "<nil>"},
	} {
		after, err := c.before.update(c.survey, now)

		if !maps.Equal(after, c.after) {
			t.Errorf("%s: the takers are %v, want %v", name, after, c.after)
		}
		if !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%s: the problem is %v, want %q", name, err, c.problem)
		}
	}
}
