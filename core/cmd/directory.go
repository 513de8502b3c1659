package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type renewOptions struct {
	Data string `yaml:"data" value:"DIR" help:"data directory of a stopped core node, which is only read; or several, with commas"`
	To   string `yaml:"to" value:"DIR" help:"data directory to create for the first node of the new cluster"`
	Time string `yaml:"time" value:"TIME" help:"time at which the cluster resumes, as for barrage core restore"`

	Displace claim.Override `yaml:"displace" value:"HOST:PORT,..." help:"renew although the old cluster still runs at these addresses"`
}

func (o *renewOptions) Validate() error {
	if o.Data == "" || o.To == "" {
		return errors.New("both --data and --to are required")
	}
	return o.Displace.Validate()
}

// renew is "barrage core renew": a restore from directories, without confirmation.
func renew(ctx context.Context, c *cli.Call, o *renewOptions) error {
	request := newRestore(c, []string{o.Data}, o.To)
	request.Time = o.Time
	request.Displace = o.Displace
	if _, err := os.Stat(o.Data); err != nil { // the name of one directory may have a comma
		request.From = strings.Split(o.Data, ",")
	}
	for _, dir := range request.From {
		m, err := datadir.ReadMember(dir)
		if err != nil {
			return err
		}
		request.Node = cmp.Or(request.Node, shards.BaseName(m.Node))
	}

	r, err := request.Run(ctx)
	if err != nil {
		return err
	}
	return c.Printf(map[string]string{"cluster": r.Cluster, "node": r.Node, "data": o.To}, "%s", nextSteps(r))
}

type setAsideOptions struct {
	Data string `yaml:"data" value:"DIR" help:"data directory of a stopped core node"`
	Name string `yaml:"name" value:"NAME" help:"the data goes to DIR/set-aside-NAME, with a number if that exists; empty: the time"`
}

func (o *setAsideOptions) Validate() error {
	switch {
	case o.Data == "":
		return errors.New("--data is required")
	case strings.Contains(o.Name, "/"):
		return fmt.Errorf("--name %q: use a name without /, because the data stays within its directory", o.Name)
	}
	return nil
}

// setAside is "barrage core set-aside".
func setAside(_ context.Context, c *cli.Call, o *setAsideOptions) error {
	if _, err := os.Stat(o.Data); err != nil {
		c.Warnf("%v; check --data", err)
	}
	to, err := datadir.SetAside(o.Data, cmp.Or(o.Name, time.Now().UTC().Format("20060102T150405Z")))
	switch result := map[string]string{"data": o.Data, "moved_to": to}; {
	case err != nil:
		return err
	case to == "":
		return c.Printf(result, "%s has no node's data, so nothing was moved", o.Data)
	default:
		return c.Printf(result, "moved the data to %s; delete that folder when you no longer need it", to)
	}
}
