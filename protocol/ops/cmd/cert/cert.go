// Package cert is the command "barrage cert". It creates a cluster's certificate
// authority, and the certificates with which its processes identify themselves to
// each other.
package cert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

type run = func(args []string, stdout io.Writer) error

var commands = ops.Commands[run]{Of: "cert", List: []ops.Command[run]{
	{Name: "init", Help: "make a cluster's authority:\tbarrage cert init --dir pki --cluster NAME", Run: initialise},
	{Name: "issue", Help: "make a process's certificate:\tbarrage cert issue --dir pki --role core --name c1 --out c1", Run: issue},
}, Tail: "\nAn authority's ca.key can make any identity: keep it away from the processes.\n"}

const defaultTTL = 365 * 24 * time.Hour

// Run runs one of the subcommands.
func Run(_ context.Context, args []string, stdout, _ io.Writer) error {
	run, rest, err := commands.Find(args)
	if err != nil {
		return err
	}
	return run(rest, stdout)
}

func initialise(args []string, stdout io.Writer) error {
	o := struct {
		Dir     string `yaml:"dir" help:"where ca.crt and ca.key are written"`
		Cluster string `yaml:"cluster" help:"name of the cluster; part of every identity"`
	}{Dir: "pki", Cluster: "default"}
	if err := noArguments(ops.Flags("cert init [--dir pki] [--cluster NAME]", &o, args)); err != nil {
		return err
	}
	// A new authority would lock out every process of the old one.
	switch _, err := os.Stat(filepath.Join(o.Dir, pki.FileCAKey)); {
	case err == nil:
		return fmt.Errorf("%s already has an authority; choose another --dir", o.Dir)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	ca, err := pki.NewCA(o.Cluster, time.Now())
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	if err := ca.Write(o.Dir); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "authority of cluster %s written to %s\nnext: barrage cert issue --dir %s --role core --name c1 --out c1\n",
		ca.Cluster(), o.Dir, ops.ShellWord(o.Dir))
	return err
}

func issue(args []string, stdout io.Writer) error {
	o := struct {
		Dir  string        `yaml:"dir" help:"the authority's directory"`
		Role string        `yaml:"role" help:"core, edge, federation, operator, hook, or public: for clients, with the hosts of --host"`
		Name string        `yaml:"name" help:"name of the process or person"`
		Host []string      `yaml:"host" help:"host names or addresses for the certificate; clients check those of a public one"`
		TTL  time.Duration `yaml:"ttl" help:"how long it is valid"`
		Out  string        `yaml:"out" help:"directory to write ca.crt, tls.crt and tls.key to (default: the name)"`
	}{Dir: "pki", TTL: defaultTTL}
	if err := noArguments(ops.Flags("cert issue [--dir pki] --role ROLE --name NAME [flags]", &o, args)); err != nil {
		return err
	}
	switch {
	case o.TTL == 0:
		return ops.Usagef("--ttl must be more than 0")
	case o.Role == "":
		return ops.Usagef("--role is missing: use core, edge, federation, operator, hook or public")
	case o.Name == "":
		return ops.Usagef("--name is missing: use the --node or --name of the process, or the name of the person")
	}
	ca, err := pki.LoadCA(o.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; make one with: barrage cert init --dir %s", err, o.Dir)
	}
	if err != nil {
		return err
	}
	certificate, err := ca.Issue(pki.Role(o.Role), o.Name, o.Host, o.TTL)
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	o.Out = cmp.Or(o.Out, o.Name)
	if err := certificate.Write(o.Out); err != nil {
		return err
	}
	id := pki.Identity{Cluster: ca.Cluster(), Role: pki.Role(o.Role), Name: o.Name}.String()
	if pki.Role(o.Role) == pki.Public {
		id = "certificate of " + strings.Join(o.Host, ", ")
	}
	_, err = fmt.Fprintf(stdout, "%s written to %s, valid until %s\n", id, o.Out, human.Time(time.Now().Add(o.TTL)))
	return err
}

func noArguments(rest []string, err error) error {
	if err == nil && len(rest) > 0 {
		return ops.Usagef("unexpected argument %q", rest[0])
	}
	return err
}
