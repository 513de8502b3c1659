package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxListedRemovals bounds the erasures, and the deletions, that a plan prints. Its JSON has all of them.
const maxListedRemovals = 20

// A Restore says how to create the data directory of a new cluster's first node.
type Restore struct {
	From         []string       // backups and data directories
	IdentityFile string         // decrypts them; may be empty
	Data         string         // the directory to create
	Node         string         // empty: the node that the newest source is from
	Advertise    string         // empty: as in the old cluster
	Time         string         // at which the cluster resumes: see restore.ParseTime
	Erasures     []*rpc.Erasure // besides those that the sources have recorded
	Abandon      []uint32       // shards that begin empty
	Displace     claim.Override // members of the old cluster that may still be running
	Dial         dialer.Dial    // looks for those members; nil: TCP

	Network  *outbound.Network // for buckets and URLs; may be nil
	Stdin    io.Reader
	Reporter Reporter
	// PlanOutput gets the plan before Run carries it out.
	PlanOutput io.Writer
	// Confirm, if set, is called after that. An error cancels the restore.
	Confirm func(context.Context) error
}

// CheckNode returns an error unless the first node can have this name and address. Each may be empty.
func CheckNode(name, advertise string) error {
	host, _, err := net.SplitHostPort(advertise)
	switch {
	case advertise != "" && (err != nil || host == ""):
		return fmt.Errorf("--advertise %q: use the host:port at which the other nodes reach this one", advertise)
	case shards.BaseName(name) != name:
		return fmt.Errorf("--node %s: use %s, the name in its certificate", name, shards.BaseName(name))
	}
	return nil
}

// Restored is the result of a restore, or of its dry run.
type Restored struct {
	Cluster  string        `json:"cluster,omitempty"`
	Node     string        `json:"node"`
	Data     string        `json:"data,omitempty"`
	Repeated int           `json:"retractions_repeated"`
	Deleted  int           `json:"room_deletions_repeated"`
	Plan     *restore.Plan `json:"plan"`
}

// DryRun checks the sources, and calls show with what Run would build.
func (r Restore) DryRun(ctx context.Context, show func(*restore.Build) error) error {
	// Put temporary files into the data directory if it exists, and otherwise into the system's temporary directory.
	parent := r.Data // a pod may have no other place to write to
	if _, err := os.Stat(parent); err != nil {
		parent = ""
	}
	return InScratch(parent, func(scratch string) error { return r.plan(ctx, scratch, show) })
}

// Run writes the data directory. It changes no source.
func (r Restore) Run(ctx context.Context) (*Restored, error) {
	for _, from := range r.From {
		if _, err := datadir.ReadMember(from); err == nil && within(r.Data, from) {
			return nil, fmt.Errorf("%s is within the data directory %s, which must not change: choose another one", r.Data, from)
		}
	}

	target, err := datadir.BeginRestore(r.Data)
	if err != nil {
		return nil, explainFull(err)
	}

	var result *Restored
	err = r.plan(ctx, target.Scratch, func(b *restore.Build) error {
		if err := r.checkClaim(ctx, b); err != nil {
			return err
		}
		if err := r.confirm(ctx, b); err != nil {
			return err
		}
		r.Reporter.Progressf("writing %s", r.Data)
		err := b.Run(ctx, target.New)
		if err == nil {
			err = r.saveClaim(b, target.New)
		}
		result = &Restored{Cluster: b.Cluster, Node: b.Node.ID, Data: r.Data, Repeated: b.Repeated, Deleted: b.Deleted, Plan: b.Plan}
		return err
	})
	if err == nil {
		err = target.Finish()
	} else if ctx.Err() != nil {
		err = errors.New("interrupted; nothing was restored")
	}
	return result, explainFull(cmp.Or(err, target.Close()))
}

func within(path, dir string) bool {
	path, _ = filepath.Abs(path)
	dir, _ = filepath.Abs(dir)
	return strings.HasPrefix(path, dir+string(filepath.Separator))
}

// plan reads the sources, and calls use with the planned build while they are still open.
func (r Restore) plan(ctx context.Context, scratch string, use func(*restore.Build) error) (err error) {
	resumeAt, err := restore.ParseTime(r.Time, time.Now())
	if err != nil {
		return ops.Usagef("--time: %v", err)
	}

	sources, err := NewSources(r.IdentityFile, scratch, r.Network, r.Stdin, r.Reporter)
	if err != nil {
		return err
	}
	defer func() { _ = sources.Close() }() // only copies were written to

	b := &restore.Build{Replaces: datadir.Replaced(r.Data), Now: time.Now(), Log: sources.Log}
	for _, name := range r.From {
		r.Reporter.Progressf("checking %s", location.Public(name))
		if err := sources.Add(ctx, name); err != nil {
			return err
		}
	}

	if b.Plan, err = restore.NewPlan(ctx, sources.List, r.Abandon, b.Now); err != nil {
		return err
	}
	if err := b.Plan.ResumeAt(ctx, resumeAt); err != nil {
		return err
	}
	b.Erasures = slices.Concat(r.Erasures, b.Plan.Recorded.Erasures)
	b.Deletions = b.Plan.Recorded.Deletions

	if b.Node, err = b.Plan.Node(r.Node, r.Advertise); err != nil {
		return err
	}
	if b.Node.Learner {
		b.Plan.Warnings = append(b.Plan.Warnings, fmt.Sprintf("node %s was a learner, but the first node must vote: start it without --learner", b.Node.ID))
	}

	r.Reporter.Progressf("")
	return use(b)
}

func (r Restore) confirm(ctx context.Context, b *restore.Build) error {
	if err := PrintPlan(r.PlanOutput, b); err != nil || r.Confirm == nil {
		return err
	}
	if err := r.Confirm(ctx); err != nil {
		return fmt.Errorf("nothing was restored, because %w", err)
	}
	return nil
}

// PrintPlan describes what a restore will have, and what will be missing.
func PrintPlan(w io.Writer, b *restore.Build) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SHARD\tPART\tUP TO\tHAS\tFROM")
	for _, s := range b.Plan.Shards {
		has := human.Count(s.Sanctions, "sanction", "sanctions")
		if s.ID == shards.ControlID {
			has += ", " + human.Count(s.Policies, "policy", "policies") + ", " + human.Count(s.WordLists, "word list", "word lists")
		}
		fmt.Fprintf(t, "%d\tsettings\t%s\t%s\t%s\n", s.ID, human.Time(s.SettingsTime), has, s.Settings)
		if s.History != "" {
			fmt.Fprintf(t, "%d\thistory\t%s\t%s, %s\t%s\n", s.ID, human.Time(s.HistoryTime), human.Count(s.Rooms, "room", "rooms"), human.Count(s.Messages, "message", "messages"), s.History)
		}
	}

	fmt.Fprintf(t, "\nWhat will be missing:\n  - %s\n", strings.Join(b.Plan.Missing, "\n  - "))
	fmt.Fprintln(t, b.Plan.DescribeTime())
	if repeats := b.Plan.Repeats.Describe(maxListedRemovals); len(repeats) > 0 {
		fmt.Fprintf(t, "What will be repeated on that history:\n  - %s\n", strings.Join(repeats, "\n  - "))
	}
	fmt.Fprintf(t, "All rooms get new epochs, so clients get a gap. The first node will be %s at %s.\n", shards.BaseName(b.Node.ID), b.Node.Address)

	listed := map[string]int{} // the number of users on the operator's list, by pattern of rooms
	for _, e := range b.Erasures {
		// Recorded erasures have a time. Those from the operator's list have none.
		if e.GetTimeMs() == 0 {
			listed[e.GetRooms()]++
		}
	}
	for _, rooms := range slices.Sorted(maps.Keys(listed)) {
		fmt.Fprintf(t, "The list erases %s in the rooms that match %q.\n", human.Count(listed[rooms], "user", "users"), rooms)
	}

	for _, warning := range b.Plan.Warnings {
		fmt.Fprintln(t, "Warning:", warning)
	}
	return t.Flush()
}
