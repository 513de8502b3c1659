package port

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// EdgeRemoved reports whether the certificate of an edge belongs to a machine that was removed. The name alone does not
// tell, because a replacement usually joins under the same one.
func EdgeRemoved(state *rpc.ControlState, name string, issued time.Time) bool {
	return rpc.MachineRemoved(state, name) || issued.Before(AcceptedFrom(state, name))
}

// AcceptedFrom returns the time from which certificates with a name are issued for a new machine. It is zero if no machine
// of that name was removed. It is a whole second, like the times in a certificate.
func AcceptedFrom(state *rpc.ControlState, name string) (from time.Time) {
	isNode := rpc.NodeNamed(state.GetNodes(), name) != nil

	for _, m := range state.GetMachines() {
		// A restore leaves such a record of a member, and so did a refused removal. It would not hold out a core machine anyway,
		// which has the key of the CA.
		if isNode && m.GetCore() {
			continue
		}
		if m.GetName() == name && m.GetRemovedMs() != 0 {
			from = time.UnixMilli(m.GetRemovedMs()).Truncate(time.Second).Add(time.Second) // the newest record comes last
		}
	}
	return from
}
