package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
)

// The folder of a cluster's core nodes, and its Kustomization.
const (
	coreFolder = "core"
	corePart   = "barrage-core"
)

// A quorumCheck decides which core nodes may restart. The zero value allows all.
type quorumCheck struct {
	state        quorum.State
	busy         []string // clusters in which an earlier commit may still restart a core node
	seen         map[string]Observation
	ignoreQuorum bool
}

// newQuorumCheck reads the state of the voters, to decide which of the candidate clusters may get the target files.
func (f *Fleet) newQuorumCheck(ctx context.Context, candidates []string, target map[string][]byte, seen map[string]Observation) (quorumCheck, error) {
	if f.Voters == nil || len(candidates) == 0 {
		return quorumCheck{}, nil
	}

	currentFiles, err := f.Repo.Files(f.Repo.Head())
	if err != nil {
		return quorumCheck{}, err
	}
	busy, err := f.busy(seen)
	if err != nil {
		return quorumCheck{}, err
	}

	filesAfter := maps.Clone(currentFiles)
	maps.Copy(filesAfter, target)
	return quorumCheck{state: f.Voters(ctx, currentFiles, filesAfter), busy: busy, seen: seen, ignoreQuorum: f.IgnoreQuorum}, nil
}

// admit returns the candidate clusters whose core nodes can restart at the same time without the loss of a quorum.
// The second result explains why the first refused cluster must wait; it is empty if all are admitted.
func (q quorumCheck) admit(candidates []string) (admitted []string, why string) {
	for _, c := range candidates {
		others := slices.DeleteFunc(slices.Concat(q.busy, admitted), func(other string) bool { return other == c })
		slices.Sort(others)
		if err := q.state.Check(c, slices.Compact(others)...); err != nil && !q.ignoreQuorum {
			why = cmp.Or(why, fmt.Sprintf("the core nodes of %s wait: %v (if that lasts, see docs/guide/rollouts.md#troubleshooting-a-rollout)", c, err))
		} else {
			admitted = append(admitted, c)
		}
	}

	// A cluster that cannot be read may be the cause of the wait, so name it.
	for _, c := range slices.Sorted(maps.Keys(q.seen)) {
		if why != "" && !q.seen[c].Known {
			why += fmt.Sprintf("; %s is unknown: %s", c, q.seen[c].Why)
		}
	}
	return admitted, why
}

// checkDeletion returns an error if the pod of a broken voter must not be deleted now. If core's status is unknown
// (state.Shards is empty), an unready pod may still vote in some shards, so a cluster's pods stop one at a time.
func (q quorumCheck) checkDeletion(v quorum.Voter) error {
	if q.ignoreQuorum {
		return nil
	}
	for _, other := range q.state.Group(v.Group) {
		if other.Stopping && len(q.state.Shards) == 0 {
			return fmt.Errorf("%s waits while %s is stopping", v.Name, other.Name)
		}
	}
	return q.state.CheckVoter(v, q.busy...)
}

// mayStall reports whether a rolling update may never reach a cluster's broken voter. A StatefulSet
// replaces its pods from the highest number down, and waits for each. An update that is still
// running may break a voter at any time.
func (q quorumCheck) mayStall(cluster string) bool {
	voters := q.state.Group(cluster)
	running := slices.Contains(q.busy, cluster) && slices.ContainsFunc(q.seen[cluster].Parts, func(p Part) bool { return p.Name == corePart && !p.Failed })
	if running && len(voters) > 1 {
		return true
	}

	// Count the voters that are not up or must restart. If there is only one, no other can block its replacement.
	affected := slices.DeleteFunc(voters, func(v quorum.Voter) bool { return v.Health == quorum.Up && !v.Restarts })
	return len(affected) > 1 && len(q.state.Broken(cluster)) > 0
}

// hasUnready reports whether a voter keeps Flux from applying the parts that depend on core.
func (q quorumCheck) hasUnready(cluster string) bool {
	return q.seen[cluster].Known && slices.ContainsFunc(q.state.Group(cluster), quorum.Voter.Unready)
}

// busy returns the clusters in which an earlier commit may still restart a core node.
func (f *Fleet) busy(seen map[string]Observation) (list []string, err error) {
	for c, o := range seen {
		current, err := f.Repo.Current(path.Join(f.Folders(c), coreFolder))
		if err != nil {
			return nil, err
		}

		coreIsBehind := slices.ContainsFunc(o.Parts, func(p Part) bool { return p.Name == corePart && !slices.Contains(current.Revisions, p.Applied) })
		if !o.Known || coreIsBehind {
			list = append(list, c)
		}
	}
	return list, nil
}
