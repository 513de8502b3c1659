package chart_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestJobAppliesEachPlacement(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	all := objects(t, template(t, "core: {replicas: 5, placements: {default: {shards: 5}, big: {voters: 5}}}"))
	var jobs []string
	for id, o := range all {
		if strings.HasPrefix(id, "Job/barrage-placement-") {
			jobs = append(jobs, pathValues("", o)...)
		}
	}
	for _, want := range []string{"args.2=default", "args.2=big", "=--voters=3", "=--voters=5", "=--shards=5", "secretName=barrage-operator-tls"} {
		if !strings.Contains(strings.Join(jobs, "\n"), want) {
			t.Errorf("no Job has %s", want)
		}
	}
	if !strings.Contains(strings.Join(pathValues("", all["NetworkPolicy/barrage-core"]), "\n"), "=placements") {
		t.Error("core does not admit the Jobs")
	}
	if _, err := helm(t, "core: {placements: {big: {voters: 5}}}"); err == nil || !strings.Contains(err.Error(), "needs 5 core nodes") {
		t.Errorf("more voters than nodes: %v", err)
	}
}
