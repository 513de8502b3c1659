package rollout

import (
	"errors"
	"strings"
	"testing"
)

func TestReturnable(t *testing.T) {
	for _, c := range []struct {
		before   int // level; 0: not recorded
		used     int
		wantText string
	}{
		{0, 0, ""}, // no core node has responded
		{0, 1, ""},
		{1, 1, ""},
		{2, 2, ""},
		{1, 2, "the version before v2 understands level 1"},
		{0, 2, "it is not recorded whether the version before v2 understands it"},
	} {
		err := (&Record{Title: "v2", Level: c.before}).Returnable(Levels{Used: c.used, Understood: c.used})
		if c.wantText == "" && err == nil || c.wantText != "" && errors.Is(err, ErrLevel) && strings.Contains(err.Error(), c.wantText) {
			continue
		}
		t.Errorf("%+v: %v", c, err)
	}
}
