package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/term"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
)

const (
	cluster = "dev"
	// certificateLife is longer than a dev server runs. Every start creates new
	// certificates.
	certificateLife = 30 * 24 * time.Hour
	// clusterLife is the life of the certificates that "barrage dev keys" makes for separate
	// processes. They are only renewed when the whole cluster is started again.
	clusterLife = 365 * 24 * time.Hour
	// readyTimeout limits a start, including elections.
	readyTimeout = 60 * time.Second
)

// Command returns the command "barrage dev".
func Command() *cli.Command {
	const compose = "For separate processes, as in fleet/compose"
	return &cli.Command{
		Name: "dev", Summary: "Run a dev server: all of Barrage in one process, with a web page",
		Examples: "barrage dev\n# Keep the data, and simulate three regions:\nbarrage dev --data .data --regions eu,us,ap",
		Action: cli.Serve(Default, func(ctx context.Context, c *cli.Call, cfg *Config) error {
			remarks := c.Out
			cfg.json = c.JSON
			if c.JSON {
				remarks = c.Err
			}

			*cfg = resolveDemo(*cfg, remarks)
			if len(cfg.Regions) < 2 {
				c.Ignoref([]string{"delay"}, "without --regions")
			}
			if cfg.needsAccessToken() {
				c.Ignoref([]string{"hosts"}, "with an access token, which allows any host name")
			}
			return Run(ctx, avoidBusyPorts(ctx, *cfg, c.Origins, remarks), c.Out, c.Err)
		}),
		Commands: []*cli.Command{
			{
				Name: "keys", Group: compose, Summary: "Create the certificates and keys of a small test cluster",
				About:    "If it runs again, it keeps the keys and renews the certificates.",
				Examples: "barrage dev keys --dir keys --core core-1,core-2,core-3 --edge edge-1,edge-2",
				Action:   cli.Do(nil, makeKeys),
			},
			{
				Name: "page", Group: compose, Summary: "Serve only the dev server's web page",
				About:    "A load balancer must send requests for /v1/ws, /v1/tracks and /sdk to the edges.\nThe rooms video:* become public tracks, unless the cluster has policies or such rooms.",
				Examples: "barrage dev page --keys keys --core 127.0.0.1:7000",
				Action: cli.Do(func() pageConfig {
					return pageConfig{HTTP: "127.0.0.1:8080", URL: "http://localhost:8080", Region: "local"}
				}, servePage),
			},
		},
	}
}

// Run runs everything until ctx ends. It writes the greeting to stdout, and the log
// to stderr.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) (err error) {
	if err := cfg.Validate(); err != nil {
		return &ops.UsageError{Err: err}
	}
	if _, err := cfg.CheckFiles(); err != nil { // the parts log their own warnings
		return preflight.Classify(err)
	}

	hangup := ops.StayUp()
	startedInTerminal := term.IsTerminal(int(os.Stdin.Fd()))
	log := ops.NewLogger(stderr, cfg.Log)

	temporary := cfg.Data == ""
	if temporary {
		if cfg.Data, err = os.MkdirTemp("", "barrage-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(cfg.Data)) }()
	}
	if cfg.Data, err = filepath.Abs(cfg.Data); err != nil { // the greeting's commands work in any folder
		return fmt.Errorf("--data: %w", err)
	}

	lock, err := stack.Lock(cfg.Data)
	if errors.Is(err, stack.ErrLocked) {
		return fmt.Errorf("--data: another dev server uses %s; stop it, or name another directory", cfg.Data)
	}
	if err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	defer lock.Close()

	if cfg.Demo {
		if err := os.MkdirAll(filepath.Join(cfg.Data, folderDemo), 0o700); err != nil {
			return fmt.Errorf("--data: %w", err)
		}
	}
	ca, err := stack.EnsureCA(filepath.Join(cfg.Data, folderCA), cluster)
	if err != nil {
		return fmt.Errorf("--data: %w", err)
	}

	if len(cfg.Regions) > 1 && !cfg.json {
		fmt.Fprintf(stdout, "starting %d regions …\n", len(cfg.Regions))
	}
	if !core.AwaitSpace(ctx, cfg.Data, log) {
		return nil
	}

	return core.RestartAfterFullDisk(ctx, func() error {
		f, err := start(ctx, cfg, ca, log)
		if err != nil {
			return err
		}

		greet(stdout, cfg, f, temporary)
		err = f.wait(ctx, hangup, startedInTerminal)
		return errors.Join(err, f.close())
	})
}

// wait returns when a part fails, ctx ends, or the terminal in which the server was started is closed.
func (f *federation) wait(ctx context.Context, hangup <-chan os.Signal, startedInTerminal bool) error {
	for {
		select {
		case err := <-f.stack.Failed():
			return err
		case <-hangup:
			if startedInTerminal && !term.IsTerminal(int(os.Stdin.Fd())) {
				return nil // the terminal was closed; without it, the process would only block the ports
			}
			f.log.Info("SIGHUP ignored: there are no files to read again")
		case <-ctx.Done():
			return nil
		}
	}
}
