package service

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPatternSanctionErrorsNameTheMistake(t *testing.T) {
	for action, want := range map[string]string{"mtue": "the action must be", "unmute": "only be combined with the action mute or ban", "ban": "second command"} {
		err := checkModerate(&rpc.Moderate{Room: "r*", Action: action, User: "x", Purge: true})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s with purge: %v, want %q", action, err, want)
		}
	}
}
