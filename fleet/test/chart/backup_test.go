package chart_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBackupTargets(t *testing.T) {
	need.Tier(t, need.Slow)
	for values, wants := range map[string]map[string]string{
		"backup: {urlSecret: url}": {"CronJob/barrage-backup-settings": "--only=settings --shared-target"},
		"backup: {bucket: 's3://chat/live/', endpoint: 'https://s3.example.com:9000', serviceAccountAnnotations: {role: mine}}": {
			"CronJob/barrage-backup":        "--out=s3://chat/live/ --keep=7",
			"ServiceAccount/barrage-backup": "role:mine",
			"NetworkPolicy/barrage-backup":  "port:9000",
		},
	} {
		all := objects(t, template(t, values))
		for name, want := range wants {
			if got := fmt.Sprint(all[name]); !strings.Contains(got, want) {
				t.Errorf("with %s, %s lacks %q: %s", values, name, want, got)
			}
		}
	}
}
