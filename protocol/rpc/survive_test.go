package rpc_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRegionSurvivalNeedsQuorum(t *testing.T) {
	for voters, want := range map[string]string{
		"eu": "zone", "eu,eu,eu": "zone", "eu,us": "zone", "eu,eu,us": "zone", "eu,us,ap": "region", "eu,us,": "zone",
		"eu,eu,us,ap": "zone", "eu,us,ap,sa": "region", "eu,eu,eu,us,ap": "zone", "eu,eu,us,us,ap": "region",
	} {
		if got := rpc.Survives(strings.Split(voters, ",")); got != want {
			t.Errorf("voters in %s survive a %s, want a %s", voters, got, want)
		}
	}
}
