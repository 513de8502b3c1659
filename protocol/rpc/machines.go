package rpc

import (
	"slices"
	"strings"
	"time"
)

// MaxMachineCertificateLife bounds the life of the certificates of "barrage serve". Control remembers a removed machine
// for as long.
const MaxMachineCertificateLife = 90 * 24 * time.Hour

// MachineRemoved reports whether the last machine that has joined under a name was removed.
func MachineRemoved(state *ControlState, name string) bool {
	for _, m := range slices.Backward(state.GetMachines()) {
		if m.GetName() == name {
			return m.GetRemovedMs() != 0 && NodeNamed(state.GetNodes(), name) == nil // a restore may reuse the name
		}
	}
	return false
}

// MachineJoining reports whether a core machine has used its token, but has never become a node.
func MachineJoining(nodes []*Node, m *Machine) bool {
	return m.GetCore() && m.GetRemovedMs() == 0 && !slices.ContainsFunc(nodes, func(n *Node) bool { return NodeName(n.GetId()) == m.GetName() })
}

// NodeName returns the configured name of a core node. Its id ends in a dot and a number once it has lost its data.
func NodeName(id string) string {
	if name, number, _ := strings.CutLast(id, "."); name != "" && number != "" && strings.Trim(number, "0123456789") == "" {
		return name
	}
	return id
}

// NodeNamed returns the current core node with a configured name, or nil.
func NodeNamed(nodes []*Node, name string) *Node {
	for _, n := range nodes {
		if !n.GetRemoved() && NodeName(n.GetId()) == name {
			return n
		}
	}
	return nil
}
