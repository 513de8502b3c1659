package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// PolicyVersion describes a policy table that is or was in force.
type PolicyVersion struct {
	Version uint64     `json:"version"`
	Time    *time.Time `json:"time,omitempty" doc:"when it was set; absent: unknown"`
	Actor   string     `json:"actor,omitempty"`
	Count   uint32     `json:"count" doc:"of its policies"`
}

// PolicyHistory lists the stored versions of the policies.
type PolicyHistory struct {
	Versions []PolicyVersion `json:"versions" doc:"the oldest first; the last one is in force"`
}

// PolicyDiff is the difference between two versions of the policies.
type PolicyDiff struct {
	From    uint64             `json:"from"`
	To      uint64             `json:"to"`
	Changes []PolicyDifference `json:"changes"`
}

// PolicyDifference is the difference in the policy of one pattern.
type PolicyDifference struct {
	Pattern      string          `json:"pattern"`
	Change       string          `json:"change" doc:"added, removed, changed, or moved: its order among the others differs, and perhaps its keys"`
	FromPosition int             `json:"from_position,omitempty" doc:"in the list, counted from 1"`
	ToPosition   int             `json:"to_position,omitempty"`
	Keys         []KeyDifference `json:"keys,omitempty"`
}

// KeyDifference is the difference in one key of a policy.
type KeyDifference struct {
	Key  string `json:"key"`
	From string `json:"from,omitempty" doc:"the value as JSON text; absent: not set"`
	To   string `json:"to,omitempty"`
}

// readVersions returns one version with its policies or, if version is nil, lists all versions. The result is never empty.
func readVersions(ctx context.Context, core rpc.OperatorClient, version *uint64) ([]*rpc.PolicyVersion, error) {
	res, err := core.GetPolicyVersions(ctx, &rpc.PolicyVersionsRequest{Version: version})
	if err := cmp.Or(err, res.GetResult().Err()); err != nil {
		return nil, err
	}
	if len(res.GetVersions()) == 0 {
		return nil, errors.New("core returned no version of the policies")
	}
	return res.GetVersions(), nil
}

// ReadPolicyHistory lists the stored versions of the policies.
func ReadPolicyHistory(ctx context.Context, core rpc.OperatorClient) (*PolicyHistory, error) {
	versions, err := readVersions(ctx, core, nil)
	if err != nil {
		return nil, err
	}
	out := &PolicyHistory{}
	for _, v := range versions {
		shown := PolicyVersion{Version: v.GetVersion(), Actor: v.GetActor(), Count: v.GetCount()}
		if v.GetTimeMs() != 0 {
			shown.Time = new(time.UnixMilli(v.GetTimeMs()).UTC())
		}
		out.Versions = append(out.Versions, shown)
	}
	return out, nil
}

// ReadPolicyVersion returns the policies of a stored version.
func ReadPolicyVersion(ctx context.Context, core rpc.OperatorClient, version uint64) (*rpc.Policies, error) {
	versions, err := readVersions(ctx, core, &version)
	if err != nil {
		return nil, err
	}
	return &rpc.Policies{Version: version, Policies: versions[0].GetPolicies()}, nil
}

// DiffPolicyVersions compares two stored versions. toVersion defaults to the current version, and fromVersion to the
// one before toVersion.
func DiffPolicyVersions(ctx context.Context, core rpc.OperatorClient, fromVersion, toVersion *uint64) (*PolicyDiff, error) {
	versions, err := readVersions(ctx, core, nil)
	if err != nil {
		return nil, err
	}
	next, err := ReadPolicyVersion(ctx, core, *cmp.Or(toVersion, &versions[len(versions)-1].Version))
	if err != nil {
		return nil, err
	}

	if fromVersion == nil {
		i := slices.IndexFunc(versions, func(v *rpc.PolicyVersion) bool { return v.GetVersion() == next.GetVersion() })
		if i < 1 {
			return nil, protocol.Errorf(protocol.NotFound, "no version of the policies before %d is stored", next.GetVersion())
		}
		fromVersion = &versions[i-1].Version
	}
	old, err := ReadPolicyVersion(ctx, core, *fromVersion)
	if err != nil {
		return nil, err
	}
	return &PolicyDiff{From: old.GetVersion(), To: next.GetVersion(), Changes: DiffPolicies(old.GetPolicies(), next.GetPolicies())}, nil
}

// DiffPolicies compares two lists of policies by pattern.
func DiffPolicies(old, next []*rpc.Policy) []PolicyDifference {
	all := []PolicyDifference{}
	var uncompared []int // indexes in old of the policies that stay, and that are not compared yet
	for i, p := range old {
		if indexOfPattern(next, p.GetPattern()) >= 0 {
			uncompared = append(uncompared, i)
		} else {
			all = append(all, PolicyDifference{Pattern: p.GetPattern(), Change: "removed", FromPosition: i + 1, Keys: diffKeys(p, nil)})
		}
	}

	// A policy is new if it is not in uncompared, and has kept its order if it is the first one there.
	for j, p := range next {
		i := indexOfPattern(old, p.GetPattern())
		d := PolicyDifference{Pattern: p.GetPattern(), FromPosition: i + 1, ToPosition: j + 1}
		switch slices.Index(uncompared, i) {
		case -1:
			d.Change, d.Keys = "added", diffKeys(nil, p)
		case 0:
			d.Change, d.Keys = "changed", diffKeys(old[i], p)
		default:
			d.Change, d.Keys = "moved", diffKeys(old[i], p)
		}

		uncompared = slices.DeleteFunc(uncompared, func(k int) bool { return k == i })
		if d.Change != "changed" || len(d.Keys) > 0 {
			all = append(all, d)
		}
	}
	return all
}

func diffKeys(old, next *rpc.Policy) (keys []KeyDifference) {
	text := func(v reflect.Value) string {
		if v.IsZero() || v.Kind() == reflect.Slice && v.Len() == 0 {
			return ""
		}
		b, _ := json.Marshal(v.Interface()) // a policy has only numbers, texts and lists
		return string(b)
	}

	before := map[string]string{}
	OfPolicy(old).Each(func(key string, v reflect.Value) { before[key] = text(v) })
	OfPolicy(next).Each(func(key string, v reflect.Value) {
		if key != "pattern" && before[key] != text(v) {
			keys = append(keys, KeyDifference{Key: key, From: before[key], To: text(v)})
		}
	})
	return keys
}
