package restore

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestShardIsNotRecoveredFromWrongSources(t *testing.T) {
	foreign := &Source{}
	foreign.Cluster = "theirs"

	for want, sources := range map[string][]*Source{"belongs to cluster theirs": {foreign}, "no source has shard 1": nil} {
		_, err := ChooseShard(t.Context(), &rpc.ControlState{Cluster: "ours"}, 1, sources)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
