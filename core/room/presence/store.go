package presence

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/core/room/keyspace"
)

func (s Scope) edgeKey(edge uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{keyspace.Edge}, s.Path...), edge)
}

func (s Scope) userKey(edge uint64, id string) []byte {
	k := binary.BigEndian.AppendUint64(append([]byte{keyspace.User}, s.Path...), edge)
	return append(k, id...)
}

// LoadCountsOnly restores the result of CountsOnly, which the caller stores.
func (r *Roster) LoadCountsOnly(countsOnly bool) { r.countsOnly = countsOnly }

// LoadEdge loads the stored sessions of an edge, and reports whether they are valid.
func (r *Roster) LoadEdge(edge uint64, content []byte) bool {
	f := keyspace.Fields{Rest: content}
	sessions := uint32(f.Uvarint())

	if r.edges == nil {
		r.edges = make(map[uint64]uint32)
	}
	r.edges[edge] = sessions
	r.members += uint64(sessions)
	return sessions > 0
}

// LoadUser loads the stored sessions of one user on one edge, and reports whether they are valid. keySuffix is what follows
// the room key: 8 bytes for the edge, then the user's id. Users must be loaded after edges, in the order of their keys.
func (r *Roster) LoadUser(keySuffix, content []byte) bool {
	if len(keySuffix) < 8 {
		return false
	}

	edge := binary.BigEndian.Uint64(keySuffix)
	id := string(keySuffix[8:])
	f := keyspace.Fields{Rest: content}
	sessions := uint32(f.Uvarint())
	displayName := f.Text()
	profile := string(f.Rest)
	if _, known := r.edges[edge]; !known || f.Bad || sessions == 0 {
		return false
	}

	if r.users == nil {
		r.users = make(map[string]*user)
	}
	u := r.users[id]
	if u == nil {
		u = &user{}
		r.users[id] = u
	}
	u.byEdge = append(u.byEdge, edgeSessions{edge, sessions, displayName, profile})
	r.named += uint64(sessions)
	return true
}

// CheckInvariants is for tests. It is called between two entries.
func (r *Roster) CheckInvariants(limit int) error {
	var members, named uint64
	for edge, n := range r.edges {
		members += uint64(n)
		if n == 0 {
			return fmt.Errorf("%d sessions of edge %d", n, edge)
		}
	}

	for id, u := range r.users {
		named += u.sessions()
		for i, on := range u.byEdge {
			outOfOrder := i > 0 && u.byEdge[i-1].edge >= on.edge
			if on.sessions == 0 || r.edges[on.edge] == 0 || outOfOrder {
				return fmt.Errorf("sessions of %s: %v", id, u.byEdge)
			}
		}
	}

	if members != r.members || named != r.named || r.countsOnly && len(r.users) > 0 {
		return fmt.Errorf("members %d, counted %d; named %d, counted %d, counts only %t", r.members, members, r.named, named, r.countsOnly)
	}
	if len(r.users) > limit {
		return fmt.Errorf("roster of %d", len(r.users))
	}
	if r.changes != nil {
		return errors.New("the entry's changes were not reset")
	}
	return nil
}
