package serve

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// secretOf names the setting that a service needs besides its address.
var secretOf = map[string]string{access.Hook: "filter.hook.secret", access.Admission: "admission.secret"}

// clusterKeys returns the files with public keys that a machine gets from its cluster.
func (p parts) clusterKeys() []string {
	return []string{p.m.keyPath(tokensPublic), p.m.keyPath(stack.FilterPublic)}
}

// accessSettings describes the machine's edge. It needs none of the cluster's keys, so it works before a join.
func (p parts) accessSettings() (access.Set, error) {
	return p.edge("").AccessSettings(p.clusterKeys()...)
}

// recogniseCopies describes the keys from a copy of a file of clusterKeys as accessSettings describes that file itself.
func (p parts) recogniseCopies(sets ...access.Set) error {
	withDefaults := parts{cfg: Default(), m: p.m}
	cluster, err := withDefaults.edge("").AccessSettings()
	if err != nil {
		return err
	}

	for _, set := range sets {
		var tokenKeys []string
		for _, key := range set[access.TokenKeys] {
			if slices.Contains(cluster[access.TokenKeys], key) {
				key = tokensPublic
			}
			tokenKeys = append(tokenKeys, key)
		}
		set.Put(access.TokenKeys, tokenKeys...)

		isClusterKey := func(key string) bool { return slices.Contains(cluster[access.FilterKeys], key) }
		set.Put(access.FilterKeys, slices.DeleteFunc(set[access.FilterKeys], isClusterKey)...)
	}
	return nil
}

// checkJoin rejects a machine that would let through what this one stops, or that cannot enforce a policy.
// A stricter machine may join, because that can be the first step of a change.
func (p parts) checkJoin(joining access.Set, policies *rpc.Policies) error {
	if len(joining) == 0 {
		return nil
	}
	own, err := p.accessSettings()
	if err != nil {
		return err
	}
	if err := p.recogniseCopies(own, joining); err != nil {
		return err
	}

	reasons := map[string]string{} // by setting
	for setting, patterns := range joining.Unenforced(policies) {
		reasons[setting] = "not set here, but the policy for " + strings.Join(patterns, ", ") + " needs it"
	}
	for _, d := range joining.Compared().Compare(own.Compared()) {
		if d.Bypasses() {
			reasons[d.Setting] = fmt.Sprintf("%s here, but %s on %s", access.Describe(d.Own), access.Describe(d.Other), p.m.Name)
		}
	}
	if len(reasons) == 0 {
		return nil
	}

	var text strings.Builder
	text.WriteString("this machine would skip checks that the cluster makes:\n")
	for _, setting := range slices.Sorted(maps.Keys(reasons)) {
		fmt.Fprintf(&text, "  %s: %s", setting, reasons[setting])
		if secret := secretOf[setting]; secret != "" {
			fmt.Fprintf(&text, "; a URL also needs %s", secret)
		}
		text.WriteString("\n")
	}
	text.WriteString("copy these settings and their files from a machine that has them, and repeat this command with the same token; or add --join-force")
	return enroll.Rejection(text.String())
}
