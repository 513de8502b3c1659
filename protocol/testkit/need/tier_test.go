package need

import (
	"flag"
	"testing"
)

func TestTierSelection(t *testing.T) {
	for _, c := range []struct {
		variable, run, short string
		tier                 TierName
		want                 bool
	}{
		{"", "", "false", Smoke, true},
		{"", "", "false", Slow, false},
		{"", "", "true", Smoke, false},
		{"", "TestA", "false", Full, true},
		{"slow, long", "", "false", Long, true},
		{"slow", "TestA", "false", Long, false},
		{"slow", "", "false", Quick, true},
		{"all", "", "false", Soak, true},
	} {
		t.Setenv(TiersVariable, c.variable)
		setFlag(t, "test.run", c.run)
		setFlag(t, "test.short", c.short)
		r := &skipRecorder{TB: t}
		Tier(r, c.tier)
		if r.skipped == c.want {
			t.Errorf("%+v: skipped is %t", c, r.skipped)
		}
	}
}

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skipf(string, ...any) { r.skipped = true }

func setFlag(t *testing.T, name, value string) {
	t.Helper()
	old := flag.Lookup(name).Value.String()
	t.Cleanup(func() { _ = flag.Set(name, old) }) // the old value was valid
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
}
