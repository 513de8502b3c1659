package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type restoreOptions struct {
	From      []string `yaml:"from" value:"SOURCE,SOURCE" help:"backups and data directories; each shard is taken from the best one"`
	Data      string   `yaml:"data" value:"DIR" help:"data directory for the first node of the new cluster; it must have no data"`
	Node      string   `yaml:"node" value:"NAME" help:"name of that node; empty: the node that the newest source is from"`
	Advertise string   `yaml:"advertise" value:"HOST:PORT" help:"address of that node; empty: as in the old cluster"`

	Displace claim.Override `yaml:"displace" value:"HOST:PORT,..." help:"take a member's address although the old cluster still runs at these addresses"`

	SourceOptions `yaml:",inline"`

	Erase   string   `yaml:"erase" value:"FILE" help:"users to erase, one in each line, optionally followed by a pattern of rooms"`
	Abandon []string `yaml:"abandon" value:"SHARD,SHARD" help:"shards that no source has; they begin empty"`
	Time    string   `yaml:"time" value:"TIME" help:"time at which the cluster resumes, which decides what has expired: now, backup, or an RFC 3339 time; empty: now"`
	DryRun  bool     `yaml:"dry_run" help:"only check the sources, and show what would be missing"`
	Yes     bool     `yaml:"yes" help:"do not ask for confirmation"`
}

func (o *restoreOptions) Validate() error {
	if len(o.From) == 0 || o.Data == "" && !o.DryRun {
		return errors.New("both --from and --data are required")
	}
	return errors.Join(job.CheckNode(o.Node, o.Advertise), o.Displace.Validate())
}

// newRestore returns a restore that uses the command's streams, and asks for no confirmation.
func newRestore(c *cli.Call, from []string, data string) job.Restore {
	return job.Restore{From: from, Data: data, Stdin: c.In, Reporter: c, PlanOutput: c.Err}
}

// request translates the flags.
func (o *restoreOptions) request(c *cli.Call) (request job.Restore, err error) {
	request = newRestore(c, o.From, o.Data)
	if err := o.apply(&request); err != nil {
		return request, err
	}
	request.Node = o.Node
	request.Advertise = o.Advertise
	request.Displace = o.Displace
	request.Time = o.Time
	if !o.Yes {
		request.Confirm = func(ctx context.Context) error { return c.Confirm(ctx, "Restore?") }
	}

	if request.Erasures, err = readErasures(o.Erase); err != nil {
		return request, ops.Usagef("--erase: %v", err)
	}
	for _, text := range o.Abandon {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return request, ops.Usagef("--abandon %.40q: use the numbers of shards, with commas", text)
		}
		request.Abandon = append(request.Abandon, uint32(id))
	}
	return request, nil
}

// restoreData is "barrage core restore".
func restoreData(ctx context.Context, c *cli.Call, o *restoreOptions) error {
	request, err := o.request(c)
	if err != nil {
		return err
	}

	if o.DryRun {
		return request.DryRun(ctx, func(b *restore.Build) error {
			return c.Print(job.Restored{Node: b.Node.ID, Plan: b.Plan}, func(w io.Writer) error { return job.PrintPlan(w, b) })
		})
	}

	r, err := request.Run(ctx)
	if err != nil {
		return err
	}
	return c.Printf(r, "%s", nextSteps(r))
}

// describeRemovals returns a line for each kind of text that the restore has removed from the history.
func describeRemovals(r *job.Restored) (text string) {
	if r.Repeated > 0 {
		text = fmt.Sprintf("applied %s again\n", human.Count(r.Repeated, "later retraction or erasure", "later retractions and erasures"))
	}
	if r.Deleted > 0 {
		text += fmt.Sprintf("deleted %s again\n", human.Count(r.Deleted, "room", "rooms"))
	}
	return text
}

func nextSteps(r *job.Restored) string {
	return describeRemovals(r) + fmt.Sprintf(`%s has the new cluster %s, with node %s as its only member
1. start that node with --data %[1]s, and its other settings as before
2. start the other nodes with empty data directories, so that they join
nodes that still have a directory of the old cluster are refused`, r.Data, r.Cluster, shards.BaseName(r.Node))
}

// readErasures reads a file with a user, and optionally a pattern of rooms, in each line:
//
//	user-17
//	user-42 live/* # a comment
func readErasures(path string) (list []*rpc.Erasure, _ error) {
	if path == "" {
		return nil, nil
	}
	text, err := job.ReadText(path)
	if err != nil {
		return nil, err
	}

	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); comment >= 0 { // no user or room begins with #
			words = words[:comment]
		}
		if len(words) == 0 {
			continue
		}

		e := &rpc.Erasure{User: words[0], Rooms: "*"}
		if len(words) > 1 {
			e.Rooms = words[1]
		}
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
