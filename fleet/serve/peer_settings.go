package serve

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The settings that decide about steps that cannot be undone.
const (
	backupToKey   = "backup.to"
	encryptToKey  = "backup.encrypt_to"
	levelAfterKey = "core.level_after"
)

var retentionKeys = []string{backupToKey, "backup.every", "backup.keep", encryptToKey}

// A peer is another core machine.
type peer struct {
	enroll.HeardSettings

	isServing bool
}

// peers are the other core machines, by name.
type peers map[string]peer

// update returns the members in a status. It keeps the settings of those that are down, because silence is no agreement.
func (ps peers) update(status *rpc.ClusterStatusResponse, self string) peers {
	next := peers{}
	for _, node := range status.GetState().GetNodes() {
		if name := rpc.NodeName(node.GetId()); !node.GetRemoved() && name != self {
			next[name] = peer{HeardSettings: ps[name].HeardSettings}
		}
	}

	for _, edge := range access.Edges(status) {
		member, isMember := next[edge.Name]
		if !isMember {
			continue
		}

		member.isServing = true
		if edge.Set == nil && edge.TooOld {
			edge.Set = access.Set{}
		}
		if edge.Set != nil {
			member.HeardSettings = enroll.HeardSettings{Settings: edge.Set, Version: status.GetState().GetVersion()}
		}
		next[edge.Name] = member
	}
	return next
}

// silent returns the names of the machines whose settings are only remembered, given the version of the cluster's state.
func (ps peers) silent(version uint64) (names []string) {
	for name, p := range ps {
		if !p.isServing || p.Version != version {
			names = append(names, name)
		}
	}
	return names
}

// learn takes over the settings that another machine has heard later than this one.
func (ps peers) learn(heard map[string]enroll.HeardSettings) {
	for name, p := range ps {
		if heard[name].Version > p.Version {
			p.HeardSettings = heard[name]
			ps[name] = p
		}
	}
}

// differing returns the first of the keys in which a peer differs from own, unless one of the two does so on purpose.
func (p peer) differing(own access.Set, keys ...string) string {
	for _, d := range own.Compared().Compare(p.Settings.Compared()) {
		if slices.Contains(keys, d.Setting) {
			return d.Setting
		}
	}
	return ""
}

// errPeerNotHeard means that a machine has just started, and will report its settings soon.
var errPeerNotHeard = errors.New("a machine has not reported its settings yet")

// checkStore returns an error if this machine would store readable backups of a cluster that encrypts them.
func (ps peers) checkStore(own access.Set) error {
	if len(own[encryptToKey]) > 0 {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(ps)) {
		if ps[name].differing(own, encryptToKey) != "" {
			return fmt.Errorf("this machine stores no backups, because %s encrypts them; give both the same %s", name, encryptToKey)
		}
		if ps[name].isServing && ps[name].Settings == nil {
			return errPeerNotHeard
		}
	}
	return nil
}

// mixesOnPurpose reports whether another machine encrypts its backups, and differs_in allows this one not to.
func (ps peers) mixesOnPurpose(own access.Set) bool {
	for _, p := range ps {
		if len(own[encryptToKey]) == 0 && len(p.Settings[encryptToKey]) > 0 && p.differing(own, encryptToKey) == "" {
			return true
		}
	}
	return false
}

// recipients returns the keys that a backup by hand is encrypted to: those of this machine, or else those that it lacks.
func (ps peers) recipients(own access.Set) []string {
	for _, name := range slices.Sorted(maps.Keys(ps)) {
		if len(own[encryptToKey]) == 0 && ps[name].differing(own, encryptToKey) != "" {
			return ps[name].Settings[encryptToKey]
		}
	}
	return own[encryptToKey]
}

// checkPrune returns an error if another machine may want to keep backups that this one would delete.
func (ps peers) checkPrune(own access.Set) error {
	for _, name := range slices.Sorted(maps.Keys(ps)) {
		target, isKnown := ps[name].Settings[backupToKey]
		if !isKnown {
			return fmt.Errorf("the backup settings of %s are not known; upgrade it, or remove it if it is lost", name)
		}
		if key := ps[name].differing(own, retentionKeys...); key != "" && len(target) > 0 {
			return fmt.Errorf("%s differs in %s; give both the same value, or remove it if it is lost", name, key)
		}
	}
	return nil
}

// isFirstAtLocation reports whether self has the first name among the machines that serve and have its backup.to.
func (ps peers) isFirstAtLocation(self string, own access.Set) bool {
	for name, p := range ps {
		if name < self && p.isServing && slices.Equal(p.Settings[backupToKey], own[backupToKey]) {
			return false
		}
	}
	return true
}

// levelHold returns why the cluster's level must not rise, or "". The machine with the shortest time would end rollback for all.
func (ps peers) levelHold(own access.Set) string {
	for _, name := range slices.Sorted(maps.Keys(ps)) {
		if ps[name].differing(own, levelAfterKey) != "" {
			return name + " differs in " + levelAfterKey
		}
	}
	return ""
}
