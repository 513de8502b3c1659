package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
)

// The folder of a cluster's core nodes, and its Kustomization.
const (
	coreFolder = "core"
	corePart   = "barrage-core"
)

// admit returns those of the clusters whose core nodes can get the target's files at the same time
// without the loss of a quorum, and why one of the others cannot.
func (f *Fleet) admit(ctx context.Context, candidates []string, target map[string][]byte, seen map[string]Observation) (admitted []string, why string, err error) {
	if f.Voters == nil || len(candidates) == 0 {
		return candidates, "", nil
	}
	now, err := f.Repo.Files(f.Repo.Head())
	if err != nil {
		return nil, "", err
	}
	busy, err := f.busy(seen)
	if err != nil {
		return nil, "", err
	}
	after := maps.Clone(now)
	maps.Copy(after, target)
	state := f.Voters(ctx, now, after)
	for _, c := range candidates {
		others := slices.DeleteFunc(slices.Concat(busy, admitted), func(other string) bool { return other == c })
		slices.Sort(others)
		if err := state.Check(c, slices.Compact(others)...); err != nil {
			why = cmp.Or(why, fmt.Sprintf("the core nodes of %s wait: %v (if that lasts, see docs/guide/rollouts.md#troubleshooting-a-rollout)", c, err))
		} else {
			admitted = append(admitted, c)
		}
	}
	for _, c := range slices.Sorted(maps.Keys(seen)) {
		if why != "" && !seen[c].Known {
			why += fmt.Sprintf("; %s is unknown: %s", c, seen[c].Why)
		}
	}
	return admitted, why, nil
}

// busy returns the clusters in which an earlier commit may still restart a core node.
func (f *Fleet) busy(seen map[string]Observation) (list []string, err error) {
	for c, o := range seen {
		current, err := f.Repo.Current(path.Join(f.Folders(c), coreFolder))
		if err != nil {
			return nil, err
		}
		if !o.Known || slices.ContainsFunc(o.Parts, func(p Part) bool { return p.Name == corePart && !slices.Contains(current.Revisions, p.Applied) }) {
			list = append(list, c)
		}
	}
	return list, nil
}
