package problem

import (
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// neverWorked begins the cause from a node that has never reached a peer at its advertised address.
const neverWorked = "it runs, but no other core node can connect to its advertised address"

// OfAddress returns the problem of a running core node whose advertised address does not lead to it.
func OfAddress(address string, hasWorked bool) *rpc.Problem {
	if hasWorked {
		return AddressUnreachable.Because("it runs, but its advertised address %s no longer leads to it; correct DNS or the firewall, or advertise another address", address)
	}
	return AddressUnreachable.Because("%s %s; correct DNS or the firewall, or advertise another address", neverWorked, address)
}

// confirmAddresses names each broken address once. One that has never worked for a node counts only if it fails for all
// of them, because machines behind one NAT often cannot use each other's public addresses.
func (l *list) confirmAddresses(st *rpc.ClusterStatusResponse) {
	reports := map[string]int{}
	hasWorked := map[string]bool{}
	for _, item := range *l {
		if item.Kind == AddressUnreachable {
			reports[item.Source]++
			hasWorked[item.Source] = hasWorked[item.Source] || !strings.HasPrefix(item.Cause, neverWorked)
		}
	}

	otherNodes := -1
	for _, n := range st.GetState().GetNodes() {
		if !n.GetRemoved() {
			otherNodes++
		}
	}

	*l = slices.DeleteFunc(*l, func(item Item) bool {
		isUncertain := item.Kind == AddressUnreachable && strings.HasPrefix(item.Cause, neverWorked)
		return isUncertain && (hasWorked[item.Source] || reports[item.Source] < otherNodes)
	})
}
