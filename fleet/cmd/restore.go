package cmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	corerestore "github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/fleet/gitops/restore"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

type restoreFlags struct {
	From     []string `yaml:"from" value:"FILE,..." help:"backups on this machine, or s3://BUCKET/PREFIX/ or backups there"`
	Backup   []string `yaml:"backup" value:"NAME,..." help:"backups on the volume of the scheduled ones; without any source: the newest there"`
	Survivor string   `yaml:"survivor" value:"NODE" help:"a voter that still has its data"`
	Identity string   `yaml:"identity" value:"FILE" help:"age identity file that decrypts the backups"`
	Erase    string   `yaml:"erase" value:"FILE" help:"erasures to apply again, as for barrage core restore"`
	Time     string   `yaml:"time" value:"TIME" help:"time at which the cluster resumes, as for barrage core restore"`

	List    bool          `yaml:"list" help:"only list the scheduled backups"`
	DryRun  bool          `yaml:"dry_run" help:"only show what would be missing"`
	Yes     bool          `yaml:"yes" help:"do not ask for confirmation"`
	Without []string      `yaml:"without" value:"CLUSTER,..." help:"leave out these clusters; their core nodes must be down"`
	Timeout time.Duration `yaml:"timeout" help:"how long to wait for a pod to start, stop or serve"`

	Kubeconfig  string `yaml:"kubeconfig" value:"FILE" help:"kubeconfig; empty: the one that kubectl uses"`
	Release     string `yaml:"release" value:"NAME" help:"restore this Helm release, instead of the fleet in FILE"`
	Namespace   string `yaml:"namespace" value:"NAME" help:"namespace of the release; empty: that of the kubeconfig's context"`
	KubeContext string `yaml:"kube_context" value:"NAME" help:"the kubeconfig's context for the release; empty: the current one"`

	Outbound outbound.Flags `yaml:"outbound"`
}

func defaultRestore() restoreFlags { return restoreFlags{Timeout: 5 * time.Minute} }

func restoreFleet(ctx context.Context, call *cli.Call, o *restoreFlags) (err error) {
	if _, err := corerestore.ParseTime(o.Time, time.Now()); err != nil {
		return ops.Usagef("--time: %v", err)
	}

	switch {
	case o.List && slices.ContainsFunc([]string{"from", "backup", "survivor", "identity", "erase", "time", "dry-run", "yes"}, call.Given):
		return ops.Usagef("--list restores nothing; remove it, or the flags of the restore")
	case o.DryRun && o.Yes:
		return ops.Usagef("use either --dry-run or --yes")
	case o.DryRun && o.Survivor != "":
		return ops.Usagef("a survivor can only be read when core is stopped; without --dry-run, the command asks before it stops core, and again before it changes data")
	case o.Timeout < time.Second:
		return ops.Usagef("--timeout %s: use 1s or more", o.Timeout)
	}

	r := &restore.Restore{DryRun: o.DryRun, Timeout: o.Timeout, Out: call.Out, Confirm: func(question string) error {
		if o.Yes {
			return nil
		}
		if err := call.Confirm(ctx, question); err != nil {
			return fmt.Errorf("nothing was restored, because %w", err)
		}
		return nil
	}}
	if call.JSON {
		r.Out = call.Err
	}

	if r.Sources, err = o.sources(); err != nil {
		return &ops.UsageError{Err: err}
	}
	network, err := o.Outbound.Load()
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	if r.Clusters, err = o.clusters(call); err != nil {
		return &ops.UsageError{Err: err}
	}

	if o.List {
		files, err := r.List(ctx)
		if err != nil {
			return err
		}
		return call.Print(files, files.Print)
	}

	if slices.ContainsFunc(o.From, location.IsBucket) {
		scratch, err := os.MkdirTemp("", "barrage-scratch-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(scratch) }()
		call.Progressf("downloading backups")
		found, err := downloadBackups(ctx, o.From, scratch, network)
		if err != nil {
			return err
		}

		r.Sources.Local = found.Files
		for _, file := range found.Ignored {
			call.Warnf("%s: %q", location.IgnoredWarning, file)
		}
	}

	if err := r.Run(ctx); err != nil {
		return err
	}

	if o.DryRun {
		return call.Printf(map[string]bool{"restored": false}, "No node was stopped or changed.")
	}
	for _, name := range o.Without {
		call.Warnf("when %s is back, delete the claims and pods of its core nodes, so that they join", name)
	}
	return call.Printf(map[string]bool{"restored": true}, "The service is restored. Take a new backup now.")
}

// downloadBackups returns the files of all sources. Those in buckets are downloaded into scratch.
func downloadBackups(ctx context.Context, sources []string, scratch string, network *outbound.Network) (all location.Found, _ error) {
	for _, name := range sources {
		found, err := location.Find(ctx, name, nil, scratch, network)
		if err != nil {
			return location.Found{}, err
		}
		all.Files = append(all.Files, found.Files...)
		all.Ignored = append(all.Ignored, found.Ignored...)
	}
	return all, nil
}

func (o *restoreFlags) sources() (s restore.Sources, err error) {
	s = restore.Sources{Files: o.From, Backups: o.Backup, Survivor: o.Survivor, Time: o.Time}
	for _, name := range o.From {
		if info, err := os.Stat(name); !location.IsBucket(name) && (err != nil || !info.Mode().IsRegular()) {
			name, _, _ = strings.Cut(name, "?") // a URL's signature is secret
			return s, fmt.Errorf("--from %s is not a file on this machine, nor in a bucket (s3://); download it first, or name a scheduled backup with --backup", name)
		}
	}

	if strings.HasPrefix(o.Identity, "AGE-SECRET-KEY-") {
		return s, errors.New("--identity: name the file that has the secret key, not the key itself")
	}
	if s.Identity, err = flagFile("--identity", o.Identity); err == nil {
		s.Erase, err = flagFile("--erase", o.Erase)
	}
	return s, err
}

// maxFlagFile limits a file that goes into a pod's memory, in bytes.
const maxFlagFile = 32 << 20

func flagFile(flag, path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	content, err := textfile.ReadFile(path, maxFlagFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return content, nil
}

func (o *restoreFlags) clusters(call *cli.Call) (clusters []*restore.Cluster, _ error) {
	switch {
	case o.Release == "" && len(call.Args) == 0, o.Release != "" && len(call.Args) > 0:
		return nil, errors.New("name either a fleet file, or a Helm release with --release")
	case o.Release != "" && len(o.Without) > 0:
		return nil, errors.New("--without is for a fleet; a release has one cluster")
	case o.Release != "":
		c := &restore.Cluster{Name: "of release " + o.Release, Release: o.Release, Namespace: o.Namespace}
		return []*restore.Cluster{c}, c.Open(o.Kubeconfig, o.KubeContext)
	case o.Namespace != "" || o.KubeContext != "":
		return nil, errors.New("--namespace and --kube-context are for --release; a fleet file names both")
	}

	f, err := read(call)
	if err != nil {
		return nil, err
	}
	for _, name := range o.Without {
		if _, c := f.Cluster(name); c == nil {
			return nil, fmt.Errorf("--without %s: the fleet file has no such cluster", name)
		}
	}

	for _, described := range f.Clusters() {
		if slices.Contains(o.Without, described.Name) {
			continue
		}

		c := &restore.Cluster{Name: described.Name, Namespace: f.Namespace, Addresses: map[string]string{}}
		for _, n := range f.Nodes() {
			if n.Cluster == c.Name {
				c.Addresses[n.Name] = n.Address
			}
		}
		if err := c.Open(o.Kubeconfig, described.Context); err != nil {
			return nil, fmt.Errorf("%w; add the context or, if the cluster is gone, pass --without %s", err, c.Name)
		}
		clusters = append(clusters, c)
	}
	return clusters, nil
}
