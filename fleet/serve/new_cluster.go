package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// An empty directory does not say whether its machine is new or has lost its data. A lost member that created a cluster would
// serve viewers without the site's bans and history. So a cluster is created only if a person has asked for it, and if the
// backups do not show that the site already has one.

// listTimeout is how long a first start waits for the list of backups.
const listTimeout = 30 * time.Second

// errNoBootstrap returns the refusal of a start that would create a cluster, although bootstrap is off.
func errNoBootstrap(dir string) error {
	return fmt.Errorf(`%s has no data, and this server creates no cluster by itself, because bootstrap is false. Do one of these:
  if other machines of the cluster run, start once with --join and a token from barrage serve invite
  if the cluster is lost, run barrage serve init, and start once with --restore and its backups
  to create a new cluster, run barrage serve init, and start again`, dir)
}

// checkNoBackups returns an error if a start would create a cluster, although its backup location has the backups of another one.
func (s *server) checkNoBackups(ctx context.Context) error {
	backups := s.cfg.Backup
	if !s.m.createsCluster || len(s.cfg.Restore) > 0 || backups.To == "" {
		return nil
	}

	network, err := s.cfg.Outbound.Load()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	listing, err := location.Target{Name: backups.target(), Network: network, Progress: func() {}}.List(ctx)
	if listing.Summary() == "" {
		// A problem with backups must not stop the chat, and a bucket's credentials may allow only writing.
		if err := cmp.Or(err, listing.Err()); err != nil {
			s.log.Warn("creating a new cluster without knowing whether backup.to has the backups of another one; "+
				"if this site already has a cluster, stop this machine, move its data away, and use --join or --restore", "error", err)
		}
		return nil
	}
	return ops.Usagef(`%s has no data, but %s has the backups of a cluster, so no second cluster was created. Do one of these:
  if other machines of that cluster run, start once with --join and a token from barrage serve invite
  if that cluster is lost, start once with --restore %s
  to create a new cluster, set backup.to to an empty folder or prefix`, s.m.dir, backups.To, ops.ShellWord(backups.To))
}

type initOptions struct {
	Data string `yaml:"data" value:"DIR" help:"the server's data directory; empty: as for barrage serve"`
}

// initDirectory lets the next start in a directory create a cluster. The permission is stored in that directory, so it is lost
// together with the data.
func initDirectory(_ context.Context, c *cli.Call, o *initOptions) error {
	dir := cmp.Or(o.Data, cli.DataDir())
	lock, err := stack.Lock(dir)
	if errors.Is(err, stack.ErrLocked) {
		return ops.Usagef("a server uses %s, so it needs no new cluster; see barrage status", dir)
	} else if err != nil {
		return ops.Usagef("data: %w; name a directory that this user can write to", err)
	}
	defer lock.Close()

	m, err := Config{Data: dir, Bootstrap: true}.machine()
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	if !m.createsCluster {
		return ops.Usagef("%s already belongs to a cluster; just start the server", dir)
	}

	if err := errors.Join(m.save(), returnToOwner(dir)); err != nil {
		return err
	}
	return c.Printf(map[string]string{"data": dir}, "the next start of barrage serve creates a new cluster in %s", dir)
}
