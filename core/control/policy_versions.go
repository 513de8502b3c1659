package control

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the stored versions of the policies, which every node has in memory. The oldest are deleted.
const (
	maxPolicyVersions     = 100
	maxPolicyVersionBytes = 16 << 20 // at least four of the largest tables
)

// policyVersions are the stored policy tables, the oldest first. Each is shared and never changed.
type policyVersions []*rpc.PolicyVersion

func policyVersionKey(version uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyPolicyVersion}, version)
}

func versionOf(table *rpc.Policies) *rpc.PolicyVersion {
	return &rpc.PolicyVersion{Version: table.GetVersion(), Count: uint32(len(table.GetPolicies())), Policies: table.GetPolicies()}
}

// PolicyVersions returns the known versions of the policies, the oldest first. The last one is in force.
func PolicyVersions(c *Control) []*rpc.PolicyVersion {
	all := slices.Clone(c.policyVersions)
	if !all.endsWith(c.policies) {
		all = append(all, versionOf(c.policies))
	}
	return all
}

// endsWith reports whether table is the newest stored version. It is not if it was set before the cluster's level allowed
// storing versions, or if a restore took it from a room shard.
func (h *policyVersions) endsWith(table *rpc.Policies) bool {
	return len(*h) > 0 && (*h)[len(*h)-1].Version == table.GetVersion()
}

// replace records that the table next has replaced old.
func (h *policyVersions) replace(b machine.Batch, old, next *rpc.Policies, actor string, wallMS int64) {
	if !h.endsWith(old) {
		h.add(b, versionOf(old))
	}

	v := versionOf(next)
	v.Actor = actor
	v.TimeMs = wallMS
	h.add(b, v)

	size := 0
	for _, v := range *h {
		size += proto.Size(v)
	}
	for len(*h) > maxPolicyVersions || size > maxPolicyVersionBytes {
		size -= proto.Size((*h)[0])
		b.Delete(policyVersionKey((*h)[0].Version))
		*h = slices.Delete(*h, 0, 1)
	}
}

func (h *policyVersions) add(b machine.Batch, v *rpc.PolicyVersion) {
	key := policyVersionKey(v.Version)
	b.Set(key, machine.EndValue(key, encode(machine.BeginValue(nil), v)))
	*h = append(*h, v)
}

func (h *policyVersions) load(key, content []byte) bool {
	v := &rpc.PolicyVersion{}
	*h = append(*h, v)
	return proto.Unmarshal(content, v) == nil && string(policyVersionKey(v.Version)) == string(key)
}
