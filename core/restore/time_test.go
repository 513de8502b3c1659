package restore

import (
	"strings"
	"testing"
	"time"
)

func TestPlanSaysThatNewerSettingsProlongSanctions(t *testing.T) {
	taken := time.Now()

	for newerBy, want := range map[time.Duration]string{
		0:             "messages and sanctions have as much time left",
		5 * time.Hour: "sanctions last up to 5",
	} {
		control := Choice{SettingsTime: taken.Add(newerBy)}
		rooms := Choice{ID: 1, HistoryTime: taken, SettingsTime: taken.Add(newerBy)}
		plan := &Plan{Shards: []Choice{control, rooms}}

		if got := plan.DescribeTime(); !strings.Contains(got, want) {
			t.Errorf("with settings that are newer by %s, the plan lacks %q: %s", newerBy, want, got)
		}
	}
}
