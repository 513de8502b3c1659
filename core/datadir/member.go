// Package datadir treats a core node's data directory as a whole: whose it is, and how its data is replaced or set
// aside so that no node starts with half of it. What is inside belongs to core/replica.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// MemberFile has the data that a node needs before it can open its replicas.
const MemberFile = "MEMBER"

// ErrDamaged means that MemberFile cannot be understood.
var ErrDamaged = errors.New("damaged")

// Member is the identity of a data directory. Only Bootstrap and RestoredOver ever change.
type Member struct {
	Node      string   `json:"node"`      // never used by another data directory
	Cluster   string   `json:"cluster"`   // random id of the cluster
	Shards    []uint32 `json:"shards"`    // the room shards that the node began with
	Bootstrap bool     `json:"bootstrap"` // whether this node still has to create the cluster

	// As in port.Cluster. Releases before level 3 neither write nor read them.
	RenewedFrom []string `json:"renewed_from,omitempty"`
	Level       uint32   `json:"level,omitempty"`
	Members     []string `json:"members,omitempty"`
	Placed      bool     `json:"placed,omitempty"` // the node began without room shards, because the cluster had a layout

	// RestoredOver has the addresses of the old cluster's members, while that may still be running: see claim.Restore.
	// Releases up to 0.5.0 ignore it, and the next field too.
	RestoredOver []string `json:"restored_over,omitempty"`
	// JoinedRestored says that the node has RestoredOver from its peers. Its own directory was not restored.
	JoinedRestored bool `json:"joined_restored,omitempty"`
}

// ReadMember reads the identity of a directory. The error wraps os.ErrNotExist if there is none.
func ReadMember(dir string) (*Member, error) {
	if err := unfinished(dir, restoring, settingAside); err != nil {
		return nil, err
	}

	path := filepath.Join(dir, MemberFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	m := &Member{}
	err = json.Unmarshal(b, m)
	complete := m.Node != "" && m.Cluster != "" && (len(m.Shards) > 0 || m.Placed)
	if err != nil || !complete {
		// Unmarshal sets the level even if another field has a new type.
		if err := machine.CheckLevel(uint64(m.Level)); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return nil, fmt.Errorf("%s is %w", path, ErrDamaged)
	}
	return m, nil
}

// All returns the shards that the node began with, control first.
func (m *Member) All() []uint32 { return append([]uint32{shards.ControlID}, m.Shards...) }

// Write stores the identity in a directory, which it creates if necessary.
func (m *Member) Write(dir string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, MemberFile), 0o600, b)
}
