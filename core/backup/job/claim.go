package job

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/restore"
)

// checkClaim refuses a restore that would displace living members of the cluster that it comes from.
func (r Restore) checkClaim(ctx context.Context, b *restore.Build) error {
	restored := claim.Restore{Address: b.Node.Address, Members: b.Plan.Addresses()}
	return restored.Check(ctx, r.Dial, r.Displace)
}

// saveClaim makes the node in dir repeat the check at its first start, unless the operator has already overridden it.
func (r Restore) saveClaim(b *restore.Build, dir string) error {
	addresses := b.Plan.Addresses()
	if slices.ContainsFunc(addresses, func(address string) bool { return slices.Contains(r.Displace, address) }) {
		return nil
	}

	member, err := datadir.ReadMember(dir)
	if err != nil {
		return err
	}
	member.RestoredOver = addresses
	return member.Write(dir)
}
