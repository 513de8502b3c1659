package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"golang.org/x/term"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const aboutSources = `
A source is a backup file, a folder of backups, s3://BUCKET/PREFIX/ or one backup there, a
signed URL, - for standard input, or the data directory of a stopped node. Sources are only read.
` + aboutBuckets

const aboutBuckets = `
A bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a workload identity. AWS_REGION
names its region, and AWS_ENDPOINT_URL a server other than Amazon S3.`

// SourceOptions are the flags of the commands that read backups.
type SourceOptions struct {
	Identity string `yaml:"identity" value:"FILE" help:"age identity file that decrypts the backups"`

	Outbound outbound.Flags `yaml:"outbound"`
}

// newSources returns an empty set of sources.
func (o SourceOptions) newSources(c *cli.Call, scratch string) (*restore.Sources, error) {
	network, err := o.Outbound.Load()
	if err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	return job.NewSources(o.Identity, scratch, network, c.In, c)
}

// apply passes the flags on to a restore.
func (o SourceOptions) apply(request *job.Restore) (err error) {
	request.IdentityFile = o.Identity
	if request.Network, err = o.Outbound.Load(); err != nil {
		return &ops.UsageError{Err: err}
	}
	return nil
}

type inspectOptions struct {
	SourceOptions `yaml:",inline"`

	Erasures bool `yaml:"erasures" help:"print only the erased users, as a list for restore --erase"`
}

// inspect is "barrage core inspect".
func inspect(ctx context.Context, c *cli.Call, o *inspectOptions) error {
	return job.InScratch("", func(scratch string) error {
		sources, err := o.newSources(c, scratch)
		if err != nil {
			return err
		}

		var errs []error
		for _, name := range c.Args {
			c.Progressf("checking %s", location.Public(name))
			errs = append(errs, sources.Add(ctx, name))
		}

		for _, s := range sources.List {
			for _, p := range s.Shards {
				if p.Problem != "" {
					errs = append(errs, fmt.Errorf("%s: shard %d cannot be used: %s", s.Name, p.ID, p.Problem))
				}
			}
		}

		if o.Erasures {
			return errors.Join(append(errs, printErasures(c, sources), sources.Close())...)
		}

		// Appending to an empty slice makes the JSON [] instead of null if there are no sources.
		printErr := c.Print(map[string]any{"sources": append([]*restore.Source{}, sources.List...)}, func(w io.Writer) error { return printSources(w, sources.List) })
		return errors.Join(append(errs, printErr, sources.Close())...)
	})
}

func printErasures(c *cli.Call, sources *restore.Sources) error {
	list := append([]*rpc.Erasure{}, sources.Erasures()...)
	return c.Print(map[string]any{"erasures": list}, func(w io.Writer) (err error) {
		for i := 0; i < len(list) && err == nil; i++ {
			_, err = fmt.Fprintln(w, list[i].GetUser(), operator.Printable(list[i].GetRooms()), "#", human.Time(time.UnixMilli(list[i].GetTimeMs())))
		}
		return err
	})
}

func printSources(w io.Writer, list []*restore.Source) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for i, s := range list {
		if i > 0 {
			fmt.Fprintln(t)
		}
		kind := map[backup.Content]string{backup.All: "backup of everything", backup.Settings: "backup of the settings"}[s.Content]
		if s.Directory {
			kind = "data directory"
		}
		fmt.Fprintf(t, "%s: %s, from node %s of cluster %s, level %d\n%s\nSHARD\tTERM\tINDEX\tUP TO\tAGE\tROOMS\tMESSAGES\tCHECK\n", s.Name, kind, s.Node, s.Cluster, s.Level, describeContents(s))
		for _, p := range s.Shards {
			check := "ok"
			if p.Differs {
				check = "differed from the other replicas"
			}
			if p.Problem != "" {
				fmt.Fprintf(t, "%d\t-\t-\t-\t-\t-\t-\tcannot be used\n", p.ID)
				continue
			}
			fmt.Fprintf(t, "%d\t%d\t%d\t%s\t%s\t%d\t%d\t%s\n", p.ID, p.Term, p.Index, human.Time(p.Time), human.Duration(time.Since(p.Time).Round(time.Second)), p.Rooms, p.Messages, check)
		}
	}
	return t.Flush()
}

// describeContents says in one line what a source has.
func describeContents(s *restore.Source) string {
	n := s.Total()
	parts := []string{
		human.Count(n.Sanctions, "sanction", "sanctions"), human.Count(n.Policies, "policy", "policies"), human.Count(n.WordLists, "word list", "word lists"),
		human.Count(n.Webhooks, "webhook", "webhooks"), human.Count(n.Erasures, "erasure", "erasures"), human.Count(n.Audit, "audit record", "audit records"),
	}
	if s.Content == backup.All {
		parts = slices.Insert(parts, 0, human.Count(n.Rooms, "room", "rooms"), human.Count(n.Messages, "message", "messages"))
	}
	return strings.Join(parts, ", ")
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
