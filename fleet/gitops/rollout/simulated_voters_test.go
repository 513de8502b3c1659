package rollout

import (
	"context"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
)

// onDelete ends the file of a core whose pods are replaced only when they are deleted.
const onDelete = " on delete"

type simulatedVoter struct {
	name, runs string
	starting   int // ticks
	dead       bool
}

func (v *simulatedVoter) down() bool {
	_, fault, bad := strings.Cut(v.runs, "core@")
	return v.dead || v.starting > 0 || bad && strings.HasPrefix(v.name, fault)
}

// addVoters gives a cluster two more voters, and perhaps a shard of its own.
func (s *simulation) addVoters(c *simulatedCluster) {
	names := []string{c.name + "-0", c.name + "-1", c.name + "-2"}
	for _, name := range names[1:] {
		c.voters, s.shards[0].Voters = append(c.voters, &simulatedVoter{name: name, runs: s.image}), append(s.shards[0].Voters, name)
	}
	if s.chance(2) {
		s.shards = append(s.shards, quorum.Shard{ID: 2, Voters: names})
	}
}

func (s *simulation) allVoters() (all []*simulatedVoter) {
	for _, c := range s.clusters {
		all = append(all, c.voters...)
	}
	return all
}

func (c *simulatedCluster) updating() bool {
	return !strings.HasSuffix(c.core.runs, onDelete) && slices.ContainsFunc(c.voters, func(v *simulatedVoter) bool { return v.runs != c.core.runs })
}

// updateVoters plays the StatefulSet controller and the admission policy. It reports whether Flux calls core ready.
func (s *simulation) updateVoters(c *simulatedCluster) bool {
	for _, v := range c.voters {
		v.starting = max(v.starting-1, 0)
	}
	if strings.HasSuffix(c.core.runs, onDelete) {
		return true
	}
	for _, v := range slices.Backward(c.voters) {
		if v.runs != c.core.runs && (v.down() || !slices.ContainsFunc(c.voters, (*simulatedVoter).down)) {
			s.replace(c, v)
		}
		if v.runs != c.core.runs || v.down() {
			return false
		}
	}
	return true
}

func (s *simulation) replace(c *simulatedCluster, v *simulatedVoter) {
	voted := !v.down()
	v.runs, v.starting = strings.TrimSuffix(c.core.runs, onDelete), 1+s.random.IntN(2)
	for _, shard := range s.shards {
		up := slices.DeleteFunc(s.allVoters(), func(o *simulatedVoter) bool { return o.down() || !slices.Contains(shard.Voters, o.name) })
		if voted && slices.Contains(shard.Voters, v.name) && len(shard.Voters) >= 2*len(up) {
			s.Fatalf("the restart of %s leaves shard %d with %d of %d votes", v.name, shard.ID, len(up), len(shard.Voters))
		}
	}
}

func (s *simulation) voters(_ context.Context, now, target map[string][]byte) (state quorum.State) {
	if s.shown {
		state.Shards = s.shards
	}
	for _, c := range s.clusters {
		file := partFile(c.name, "core")
		for _, pod := range c.voters {
			v := quorum.Voter{Name: pod.name, Group: c.name, Health: quorum.Up, Restarts: string(target[file]) != pod.runs, Listed: !c.unreachable}
			if pod.down() {
				v.Health = quorum.Down
			}
			if c.unreachable {
				v.Health, v.Restarts = quorum.Unknown, string(target[file]) != string(now[file])
			}
			state.Voters = append(state.Voters, v)
		}
	}
	return state
}

func (*simulation) Keep(_, _ map[string][]byte) (map[string][]byte, error) {
	return map[string][]byte{}, nil
}

func (*simulation) Hold(dir string, restored, _ map[string][]byte) (map[string][]byte, error) {
	name := dir + "/objects.yaml"
	return map[string][]byte{name: []byte(string(restored[name]) + onDelete)}, nil
}

func (s *simulation) Delete(_ context.Context, voter quorum.Voter) error {
	s.Log("delete", voter.Name)
	c := s.clusters[slices.IndexFunc(s.clusters, func(c *simulatedCluster) bool { return c.name == voter.Group })]
	v := c.voters[slices.IndexFunc(c.voters, func(v *simulatedVoter) bool { return v.name == voter.Name })]
	if !v.down() || !strings.HasSuffix(c.core.runs, onDelete) {
		s.Fatalf("%+v is deleted while its template is %q", v, c.core.runs)
	}
	s.replace(c, v)
	return nil
}
