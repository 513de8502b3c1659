package change

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const withoutService = "patches: [{target: {kind: Service, name: learner-us-1-0}, patch: {$patch: delete}}]"

// from is a change between two replacements of one text of the fleet file.
func from(old, was, is string) *Change {
	in := input(old, is)
	if was != old {
		in.Files, in.Earlier = rendered(old, was), [][]byte{[]byte(strings.Replace(start, old, was, 1))}
	}
	return must(New(in))
}

func TestPlanNamesConsequences(t *testing.T) {
	need.Tier(t, need.Slow)
	const more, backup = "#more", "backup: {cluster: eu-1, storage: 5GiB}"
	for _, x := range []struct{ old, was, is, wantText, never string }{
		{more, more, "services: {core: {class: x}}", "only those of new nodes", "ClusterIP"},
		{more, withoutService, "services: {core: {type: ClusterIP}}", "update us-1", "is refused"},
		{"edge: {", "edge: {", "edge: {service: ClusterIP, ", "those outside eu-1 lose the edges", "notice nothing"},
		{more, more, "federation: {replicas: 0}", "they lose discovery", "notice nothing"},
		{more, backup, "", "no more backups are taken, and the alert", "grow"},
		{more, backup, "backup: {cluster: us-1, storage: 9GiB}", "their alert move to us-1", "grow"},
		{more, backup, "backup: {cluster: eu-1, claim: mine}", "another target", "grow"},
		{"eu}\nedge", "eu}\n" + backup + "\nedge", "eu, storage_class: fast}\n" + backup + "\nedge", "in use; keep it, or " + ownClaim, "grow"},
		{"home: eu", "home: eu", "home: eu, storage: 10GiB", "cannot shrink", "grow"},
		{more, more, patch("replace", "replicas", "0"), "a patch changes the core nodes", "cannot become"},
		{"version: {", "version: {", "version: {tag: v2, ", "change version.digest", inWaves},
		{more, more, "flux: {policy: 1.x, timeout: 9m}", "flux.policy: no effect", "timeout: no effect"},
		{`"off"`, "publish", "publish, autoscaler: keda", "predictor.autoscaler: " + inWaves, "no effect"},
		{"voters: 3", "voters: 3", "voters: 3, core: ['a:7000', 'b:7000', 'c:7000']", "new Services and load balancers, this rollout cannot be rolled back", "is refused"},
	} {
		c := from(x.old, x.was, x.is)
		p := must(c.Plan(healthy(c)))
		got := strings.Join(p.Lines(), "\n")
		if len(p.Refused) > 0 {
			got += p.Refused.Error()
		}
		if !strings.Contains(got, x.wantText) || strings.Contains(got, x.never) {
			t.Errorf("%s: want %q and not %q in:\n%s", x.is, x.wantText, x.never, got)
		}
	}
}

func TestLessProtectionIsNamed(t *testing.T) {
	const backup = "backup: {cluster: eu-1, storage: 5GiB, keep: 2}"
	was := edited("#more", backup)
	was.Backup.Keep, was.Backup.EncryptTo, was.Edge.FilterKeys = 7, []string{"age1"}, []string{"key"}
	keys := must(New(input("#more", backup))).changedKeys(was)
	for _, want := range []string{"all but the newest 2", "not encrypted", "refuse all word lists"} {
		contains(t, keys, want)
	}
}

func TestClusterIsReplacedAsRemedySays(t *testing.T) {
	const other = "voters: 1, storage_class: fast, services: {core: {class: x}}"
	first, last := []string{"voters: 3", "voters: 2", "learners: 1", "voters: 1"}, []string{"voters: 3", "voters: 2", "learners: 1", other}
	in := input(last...)
	in.Files = rendered(first...)
	contains(t, must(New(in)).refused, "give its voters to another cluster")
	contains(t, in.Want.Warnings, "survive: zone if the fleet is new")
	for _, edits := range [][]string{{region, "", wave, ""}, last} {
		in.Want = edited(edits...)
		c := must(New(in))
		if p := must(c.Plan(healthy(c))); len(p.Refused) > 0 {
			t.Fatal(p.Refused)
		}
		in.Files = rendered(edits...)
	}
}

func TestRetainedClaimOfBackupsMustFit(t *testing.T) {
	c := from("voters: 3}]}", "voters: 3, storage_class: fast}]}", "voters: 3, storage_class: fast}]}\nbackup: {cluster: eu-1, storage: 5GiB}")
	l := healthy(c)
	for old, want := range map[Claim]string{
		{Requested: 9 << 30, Class: "fast"}:                        "cannot shrink from 9Gi to 5Gi",
		{Requested: 5 << 30, Class: "slow"}:                        `"slow" cannot become "fast"`,
		{Requested: 2 << 30, Class: "fast", Fixed: "no expansion"}: "cannot grow",
		{Requested: 5 << 30, Class: "fast", Fixed: "no expansion"}: "0 refusals",
	} {
		l.Clusters["eu-1"].Storage.Backups = &old
		refused := must(c.Plan(l)).Refused
		contains(t, fmt.Sprintf("%d refusals: %v", len(refused), refused), want)
	}
	contains(t, must(c.Plan(Live{})).Unseen, "claim backups from before")
}

// A new node responds before it has joined, and then knows no home.
func TestReturningHomeIsNotRefusedHalfway(t *testing.T) {
	in := input()
	in.Files = rendered("home: eu", "")
	in.Began, in.MembersChanged = in.Files, true
	c := must(New(in))
	l := healthy(c)
	l.Core = &rpc.ClusterStatusResponse{}
	if p := must(c.Plan(l)); len(p.Refused) > 0 {
		t.Error(p.Refused)
	}
	contains(t, c.Next(l).Text, "members are not known")
}
