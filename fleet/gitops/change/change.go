// Package change decides how a running fleet gets to a new fleet file, or why it cannot.
// It is pure.
//
// A change has two halves. First, waves bring new versions and settings to the core nodes
// and clusters that exist. They never change a quorum, so the old files can undo them. Then the
// fleet is reshaped: disks grow, nodes and clusters join, placements change, and other nodes leave.
// Each of these steps follows from the repository and from what runs, so any process can
// continue, also towards another fleet file.
package change

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Input is a fleet file, and the state of the repository.
type Input struct {
	Want       *spec.Fleet
	Components render.Components
	Files      render.Files
	Began      render.Files // before the reshaping that is under way; nil: there is none
	Earlier    [][]byte     // fleet files, from the one that runs backwards
	Lost       []string     // leaving clusters that will not respond again

	MembersChanged bool // the reshaping that is under way is not only about disks
}

// A Change leads from one commit of the repository to a fleet file.
type Change struct {
	in      Input
	have    Layout // of the repository
	want    Layout // of the fleet file
	refused Refusals

	all     *spec.Fleet  // the fleet file, with the clusters that leave
	leaving []string     // clusters; the folders of some may be emptied already
	final   render.Files // at the end

	now      *spec.Fleet // the new settings, with the nodes and disks that exist
	nowFiles render.Files
}

// New compares a fleet file with the repository.
func New(in Input) (c *Change, err error) {
	in.Want = clone(in.Want)
	c = &Change{in: in, all: clone(in.Want), now: in.Want}
	if c.have, err = Read(in.Files); err != nil {
		return nil, err
	}

	c.have.KeepSelectors(in.Want)
	if c.final, err = render.Render(in.Want, in.Components); err != nil {
		return nil, err
	}
	if c.want, err = Read(c.final); err != nil {
		return nil, err
	}

	c.refused = refusals(c.have, c.want, in.Want)
	c.nowFiles = maps.Clone(c.final)
	c.findLeaving()
	if len(c.refused) > 0 || !c.reshapes() {
		return c, nil
	}

	// The waves must keep the nodes and disks that exist, so they get files of their own.
	c.now = c.between(false, false)
	if c.nowFiles, err = render.Render(c.now, in.Components); err != nil {
		return nil, err
	}
	now, err := Read(c.nowFiles)
	if err != nil || !now.SameShape(c.have) {
		c.refused.addf("patches", "use voters, learners and core.storage instead", "a patch changes the number of core nodes or their disks")
		return c, err
	}
	c.refused.nodeServices(c.have, now) // leaving nodes still vote during the waves

	for _, name := range c.leaving {
		emptied, err := render.Emptied(c.all, name, in.Components)
		if err != nil {
			return nil, err
		}
		maps.Copy(c.final, emptied)
	}
	return c, nil
}

func (c *Change) reshapes() bool {
	return len(c.have) > 0 && !c.have.SameShape(c.want) || c.backupGrowsFrom() > 0 || c.movesHome()
}

// backupGrowsFrom returns the size of the backups' volume if it has to grow, or else 0. It grows
// after the waves, because their rollback could not shrink it.
func (c *Change) backupGrowsFrom() config.Bytes {
	cluster := c.in.Want.Backup.Cluster
	if c.have[cluster] == nil {
		return 0
	}

	currentSize := requested(c.have[cluster].objects[backupClaim]["spec"])
	wantedSize := requested(c.want[cluster].objects[backupClaim]["spec"])
	if currentSize < wantedSize {
		return config.Bytes(currentSize)
	}
	return 0
}

// earlier returns the newest earlier fleet file that fits; nil if there is none.
func (c *Change) earlier(fits func(*spec.Fleet) bool) *spec.Fleet {
	for _, text := range c.in.Earlier {
		if f, err := spec.Parse("an earlier fleet file", text); err == nil && fits(f) {
			return f
		}
	}
	return nil
}

// findLeaving adds the clusters that the fleet file no longer has to c.all.
func (c *Change) findLeaving() {
	for _, file := range sorted(c.in.Files) {
		dir, ok := strings.CutSuffix(file, "/barrage.yaml")
		name := path.Base(dir)
		justEmptied := c.in.Began != nil && !bytes.Equal(c.in.Began[file], c.in.Files[file])
		leftEarlier := c.have[name] == nil && !justEmptied
		if !ok || c.want[name] != nil || leftEarlier {
			continue
		}

		old := c.earlier(func(f *spec.Fleet) bool { r, _ := f.Cluster(name); return r != nil })
		if old == nil {
			c.refused.addf("regions", "commit a fleet/fleet.yaml that has it, and then remove it", "no fleet file in the repository says how to reach %s", name)
			continue
		}
		c.leaving = append(c.leaving, name)
		c.keep(old, name)
	}

	for _, name := range c.in.Lost {
		hasFolder := slices.ContainsFunc(sorted(c.in.Files), func(file string) bool { return strings.HasSuffix(file, "/"+name+"/barrage.yaml") })
		if c.want[name] != nil || !hasFolder {
			c.refused.addf("--lost", "name a cluster that you have removed from the fleet file", "%s does not leave the fleet", name)
		}
	}
}

// keep copies a cluster into c.all. It gets its old place, because lists of addresses follow the order.
func (c *Change) keep(old *spec.Fleet, name string) {
	region, cluster := old.Cluster(name)
	for _, other := range c.in.Want.Clusters() {
		if other.Context == cluster.Context {
			c.refused.fixed("regions.clusters.name", name, other.Name)
		}
	}

	if c.all.Region(region.Name) == nil {
		c.all.Regions = append(c.all.Regions, spec.Region{Name: region.Name, Endpoints: region.Endpoints})
		c.all.Waves = append(c.all.Waves, spec.Wave{Regions: []string{region.Name}})
	}

	place := func(cl spec.Cluster) uint { // as a uint, the index -1 of a new cluster sorts last
		return uint(slices.IndexFunc(old.Clusters(), func(o *spec.Cluster) bool { return o.Name == cl.Name }))
	}

	r := c.all.Region(region.Name)
	r.Clusters = append(r.Clusters, *cluster)
	slices.SortStableFunc(r.Clusters, func(a, b spec.Cluster) int { return cmp.Compare(place(a), place(b)) })
	slices.SortStableFunc(c.all.Regions, func(a, b spec.Region) int { return cmp.Compare(place(a.Clusters[0]), place(b.Clusters[0])) })
}

// between returns an intermediate fleet file: the new settings with the nodes and disks that exist.
// With enlarged, it already has the larger disks, and with grown, the new nodes.
func (c *Change) between(enlarged, grown bool) *spec.Fleet {
	f := only(c.all, func(name string) bool { return c.have[name] != nil || grown && c.want[name] != nil })
	f.Partial = true

	// These settings keep their old values until the last step.
	anyCluster := c.have[sorted(c.have)[0]]
	f.Core.Home = anyCluster.fixed["core.home"]
	f.Core.Bootstrap = anyCluster.fixed["core.bootstrap_node"]
	f.WaveOrder = text(anyCluster.objects["ConfigMap/waves"], "data", "waves")
	f.Backup.Storage = cmp.Or(c.backupGrowsFrom(), f.Backup.Storage)
	c.have.KeepSelectors(f)

	for _, cl := range f.Clusters() {
		have := c.have[cl.Name]
		if have == nil {
			continue
		}

		want := cmp.Or(c.want[cl.Name], have)
		cl.Voters = have.voters
		cl.Learner = have.learners
		cl.Storage = config.Bytes(have.storage)
		if enlarged {
			cl.Storage = config.Bytes(want.storage)
		}
		if grown {
			cl.Voters = max(have.voters, want.voters)
			cl.Learner = max(have.learners, want.learners)
		}

		cl.Core = nil
		for _, n := range f.Nodes() {
			if n.Cluster == cl.Name {
				c.address(cl, n.Name)
			}
		}
	}
	return f
}

// address gives a cluster the address of its next node. One that leaves also keeps its Service's settings.
func (c *Change) address(cl *spec.Cluster, node string) {
	n := c.want.node(node)
	if n.Name == "" {
		n = c.have.node(node)
		named := func(o spec.Node) bool { return o.Name == node }
		if old := c.earlier(func(f *spec.Fleet) bool { return slices.ContainsFunc(f.Nodes(), named) }); old != nil {
			_, oldCluster := old.Cluster(cl.Name)
			services := map[string]spec.Service{node: old.Service(oldCluster, "core", node)}
			maps.Copy(services, cl.Services)
			cl.Services = services
			if !n.Balanced && c.want[cl.Name] == nil { // earlier releases rendered no Services for addresses
				n = old.Nodes()[slices.IndexFunc(old.Nodes(), named)]
			}
		}
	}

	if n.Balanced {
		cl.Core = append(cl.Core, n.Address)
	}
}

// Waves returns the clusters and files of the first half.
func (c *Change) Waves() (*spec.Fleet, render.Files) {
	f := only(c.now, c.responds)
	return f, within(c.nowFiles, Folders(f)...)
}

// Clusters returns a fleet file with all clusters that have to be read.
func (c *Change) Clusters() *spec.Fleet { return only(c.all, c.responds) }

func (c *Change) responds(cluster string) bool { return !slices.Contains(c.in.Lost, cluster) }

// MayQuery reports whether a core node can speak for the cluster. One that was removed has an old state.
func (c *Change) MayQuery(node string) bool {
	allNodesAreNew := len(c.want.without(c.have)) == len(c.want.nodes())
	return c.want.has(node) || allNodesAreNew
}

// Folders returns the folders of a fleet file's clusters.
func Folders(f *spec.Fleet) (dirs []string) {
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			dirs = append(dirs, render.Dir(r.Name, c.Name))
		}
	}
	return dirs
}

// startFlux says how an operator starts a new cluster.
func (c *Change) startFlux(name string) string {
	_, cl := c.all.Cluster(name)
	return fmt.Sprintf("git pull, then: kubectl --context %s apply --server-side -k %s/flux-system (twice, if it installs Flux)", cl.Context, c.want[name].dir)
}

func clone(f *spec.Fleet) *spec.Fleet { return only(f, func(string) bool { return true }) }

// only returns a copy of a fleet file with some of its clusters.
func only(f *spec.Fleet, keep func(cluster string) bool) *spec.Fleet {
	out := *f
	out.Regions = nil
	out.Waves = nil

	for _, r := range f.Regions {
		r.Clusters = slices.DeleteFunc(slices.Clone(r.Clusters), func(c spec.Cluster) bool { return !keep(c.Name) })
		if len(r.Clusters) > 0 {
			out.Regions = append(out.Regions, r)
		}
	}

	for _, w := range f.Waves {
		w.Regions = slices.DeleteFunc(slices.Clone(w.Regions), func(r string) bool { return out.Region(r) == nil })
		if len(w.Regions) > 0 {
			out.Waves = append(out.Waves, w)
		}
	}
	return &out
}
