package cmd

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
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxListedRemovals bounds the erasures, and the deletions, that a plan prints. Its JSON has all of them.
const maxListedRemovals = 20

type restoreOptions struct {
	From      []string `yaml:"from" value:"SOURCE,SOURCE" help:"backups and data directories; each shard is taken from the best one"`
	Data      string   `yaml:"data" value:"DIR" help:"data directory for the first node of the new cluster; it must have no data"`
	Node      string   `yaml:"node" value:"NAME" help:"name of that node; empty: the node that the newest source is from"`
	Advertise string   `yaml:"advertise" value:"HOST:PORT" help:"address of that node; empty: as in the old cluster"`

	SourceOptions `yaml:",inline"`

	Erase   string   `yaml:"erase" value:"FILE" help:"users to erase, one in each line, optionally followed by a pattern of rooms"`
	Abandon []string `yaml:"abandon" value:"SHARD,SHARD" help:"shards that no source has; they begin empty"`
	Time    string   `yaml:"time" value:"TIME" help:"time at which the cluster resumes, which decides what has expired: now, backup, or an RFC 3339 time; empty: now"`
	DryRun  bool     `yaml:"dry_run" help:"only check the sources, and show what would be missing"`
	Yes     bool     `yaml:"yes" help:"do not ask for confirmation"`
}

func (o *restoreOptions) Validate() error {
	host, _, err := net.SplitHostPort(o.Advertise)
	switch {
	case len(o.From) == 0 || o.Data == "" && !o.DryRun:
		return errors.New("both --from and --data are required")
	case o.Advertise != "" && (err != nil || host == ""):
		return fmt.Errorf("--advertise %q: use the host:port at which the other nodes reach this one", o.Advertise)
	case shards.BaseName(o.Node) != o.Node:
		return fmt.Errorf("--node %s: use %s, the name in its certificate", o.Node, shards.BaseName(o.Node))
	}
	return nil
}

// restored is the result of a restore, or of its dry run.
type restored struct {
	Cluster  string        `json:"cluster,omitempty"`
	Node     string        `json:"node"`
	Data     string        `json:"data,omitempty"`
	Repeated int           `json:"retractions_repeated"`
	Deleted  int           `json:"room_deletions_repeated"`
	Plan     *restore.Plan `json:"plan"`
}

// restoreData is "barrage core restore".
func restoreData(ctx context.Context, c *cli.Call, o *restoreOptions) error {
	if o.DryRun {
		return o.dryRun(ctx, c)
	}
	r, err := o.run(ctx, c)
	if err != nil {
		return err
	}
	return c.Printf(r, "%s", r.nextSteps())
}

// describeRemovals returns a line for each kind of text that the restore has removed from the history.
func (r *restored) describeRemovals() (text string) {
	if r.Repeated > 0 {
		text = fmt.Sprintf("applied %s again\n", human.Count(r.Repeated, "later retraction or erasure", "later retractions and erasures"))
	}
	if r.Deleted > 0 {
		text += fmt.Sprintf("deleted %s again\n", human.Count(r.Deleted, "room", "rooms"))
	}
	return text
}

func (r *restored) nextSteps() string {
	return r.describeRemovals() + fmt.Sprintf(`%s has the new cluster %s, with node %s as its only member
1. start that node with --data %[1]s, and its other settings as before
2. start the other nodes with empty data directories, so that they join
nodes that still have a directory of the old cluster are refused`, r.Data, r.Cluster, shards.BaseName(r.Node))
}

func (o *restoreOptions) dryRun(ctx context.Context, c *cli.Call) error {
	parent := o.Data // a pod may have no other place to write to
	if _, err := os.Stat(parent); err != nil {
		parent = ""
	}
	return inScratch(parent, func(scratch string) error {
		return o.plan(ctx, c, scratch, func(b *restore.Build) error {
			return c.Print(restored{Node: b.Node.ID, Plan: b.Plan}, func(w io.Writer) error { return printPlan(w, b) })
		})
	})
}

func (o *restoreOptions) run(ctx context.Context, c *cli.Call) (r *restored, err error) {
	for _, from := range o.From {
		if _, err := datadir.ReadMember(from); err == nil && within(o.Data, from) {
			return nil, fmt.Errorf("%s is within the data directory %s, which must not change: choose another one", o.Data, from)
		}
	}
	target, err := datadir.BeginRestore(o.Data)
	if err != nil {
		return nil, explainFull(err)
	}
	err = o.plan(ctx, c, target.Scratch, func(b *restore.Build) error {
		if err := o.confirm(ctx, c, b); err != nil {
			return err
		}
		c.Progressf("writing %s", o.Data)
		err := b.Run(ctx, target.New)
		r = &restored{b.Cluster, b.Node.ID, o.Data, b.Repeated, b.Deleted, b.Plan}
		return err
	})
	if err == nil {
		err = target.Finish()
	} else if ctx.Err() != nil {
		err = errors.New("interrupted; nothing was restored")
	}
	return r, explainFull(cmp.Or(err, target.Close()))
}

func within(path, dir string) bool {
	path, _ = filepath.Abs(path)
	dir, _ = filepath.Abs(dir)
	return strings.HasPrefix(path, dir+string(filepath.Separator))
}

// plan reads the sources, and calls then while they are open.
func (o *restoreOptions) plan(ctx context.Context, c *cli.Call, scratch string, then func(*restore.Build) error) (err error) {
	resumeAt, err := restore.ParseTime(o.Time, time.Now())
	if err != nil {
		return ops.Usagef("--time: %v", err)
	}

	all, err := o.open(c, scratch)
	if err != nil {
		return err
	}
	defer func() { _ = all.Close() }() // only copies were written to
	b := &restore.Build{Replaces: datadir.Replaced(o.Data), Now: time.Now(), Log: all.Log}
	if b.Erasures, err = readErasures(o.Erase); err != nil {
		return ops.Usagef("--erase: %v", err)
	}
	var abandon []uint32
	for _, text := range o.Abandon {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return ops.Usagef("--abandon %.40q: use the numbers of shards, with commas", text)
		}
		abandon = append(abandon, uint32(id))
	}
	for _, name := range o.From {
		c.Progressf("checking %s", location.Public(name))
		if err := all.Add(ctx, name); err != nil {
			return err
		}
	}
	if b.Plan, err = restore.NewPlan(ctx, all.List, abandon, b.Now); err != nil {
		return err
	}
	if err := b.Plan.ResumeAt(ctx, resumeAt); err != nil {
		return err
	}
	b.Erasures = append(b.Erasures, b.Plan.Recorded.Erasures...)
	b.Deletions = b.Plan.Recorded.Deletions
	if b.Node, err = b.Plan.Node(o.Node, o.Advertise); err != nil {
		return err
	}
	if b.Node.Learner {
		b.Plan.Warnings = append(b.Plan.Warnings, fmt.Sprintf("node %s was a learner, but the first node must vote: start it without --learner", b.Node.ID))
	}
	c.Progressf("")
	return then(b)
}

func (o *restoreOptions) confirm(ctx context.Context, c *cli.Call, b *restore.Build) error {
	if err := printPlan(c.Err, b); err != nil || o.Yes {
		return err
	}
	if err := c.Confirm(ctx, "Restore?"); err != nil {
		return fmt.Errorf("nothing was restored, because %w", err)
	}
	return nil
}

func printPlan(w io.Writer, b *restore.Build) error {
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
	listed := map[string]int{} // by pattern
	for _, e := range b.Erasures {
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

func readErasures(path string) (list []*rpc.Erasure, _ error) {
	if path == "" {
		return nil, nil
	}
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); comment >= 0 { // no id or room begins with it
			words = words[:comment]
		}
		if len(words) == 0 {
			continue
		}
		e := &rpc.Erasure{User: words[0], Rooms: append(words, "*")[1]}
		if bad, ok := errors.AsType[*protocol.Error](protocol.CheckUser(e.User)); ok {
			return nil, fmt.Errorf("%s:%d: %s", path, i+1, bad.Message)
		}
		if len(words) > 2 || len(e.Rooms) > rpc.MaxPattern {
			return nil, fmt.Errorf("%s:%d: write one user in each line, and at most one pattern of rooms after it", path, i+1)
		}
		list = append(list, e)
	}
	return list, nil
}
