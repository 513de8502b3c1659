package cmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/secrets"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

type certificatesFlags struct {
	Dir        string   `yaml:"dir" value:"DIR" help:"directory with ca.crt and ca.key"`
	Issue      []string `yaml:"issue" value:"ROLE/NAME,..." help:"the certificates, each in the Secret NAME-tls; required"`
	Namespace  string   `yaml:"namespace" value:"NAME" help:"namespace of the fleet; empty: that of the pod, or of the current context"`
	Kubeconfig string   `yaml:"kubeconfig" value:"FILE" help:"kubeconfig; empty: the one that kubectl uses, or the pod's service account"`
}

func defaultCertificates() certificatesFlags { return certificatesFlags{Dir: "pki"} }

func renewCertificates(ctx context.Context, call *cli.Call, o *certificatesFlags) error {
	var holders []pki.Identity
	for _, holder := range o.Issue {
		role, name, _ := strings.Cut(holder, "/")
		if name == "" {
			return ops.Usagef("--issue %q: want a role and a name, such as core/core-eu-1-0", holder)
		}
		holders = append(holders, pki.Identity{Role: pki.Role(role), Name: name})
	}
	if len(holders) == 0 {
		return ops.Usagef("--issue is missing: list the certificates, such as core/core-eu-1-0,edge/edge")
	}

	ca, err := pki.LoadCA(o.Dir)
	if err != nil {
		return ops.Usagef("%w; --dir, or in a cluster the Secret ca, needs both files of barrage cert init", err)
	}
	store, err := secrets.Connect(o.Kubeconfig, o.Namespace)
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	written, err := secrets.Renew(ctx, store, ca, holders, time.Now())
	names := cmp.Or(strings.Join(written, ", "), "none")
	if err != nil {
		return fmt.Errorf("%w\nwritten now: %s", err, names)
	}
	return call.Printf(map[string][]string{"written": written}, "all certificates are up to date; written now: %s", names)
}
