package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command "barrage serve".
func Command() *cli.Command {
	slowDefaults := operator.Defaults()
	slowDefaults.Timeout = time.Minute

	return &cli.Command{
		Name: "serve", Summary: "Run a production server: all of Barrage in one process",
		About: `
The first start creates the keys, and prints the next steps. Unless you set --tls or
--listen-cert, the certificate comes from Let's Encrypt, whose terms you thereby accept.

With --config, the variables in serve.env beside that file count too.`,
		Examples: `
barrage serve --domain chat.example.com --listen-origins https://www.example.com
barrage serve --domain chat.example.com --tls proxy --backup-to s3://backups/chat/`,
		Action: cli.Serve(Default, run).WithEnvFile(cli.ServeEnvFile),
		Commands: []*cli.Command{
			{
				Name: "init", Summary: "Let the next start create a new cluster",
				About: `
The systemd unit and the Compose file set bootstrap to false, so that a machine that has lost
its data does not become a second cluster. Run this once, before the very first start.`,
				Examples: "barrage serve init",
				Action:   cli.Do(func() initOptions { return initOptions{} }, initDirectory),
			},
			{
				Name: "invite", Summary: "Create a token with which one machine can join",
				About:    "Run it on a core machine. A token for the role core gives access to all keys and data.",
				Examples: "barrage serve invite\nbarrage serve invite --role edge",
				Action:   operator.Do(inviteOptions{operator.Defaults(), string(pki.Core), 15 * time.Minute}, invite),
			},
			{
				Name: "uninvite", Summary: "Withdraw all join tokens that are unused",
				Examples: "barrage serve uninvite", Action: operator.Do(operator.Defaults(), uninvite),
			},
			{Name: "machines", Summary: "List the machines of the cluster", Examples: "barrage serve machines", Action: operator.Do(operator.Defaults(), listMachines)},
			{
				Name: "remove", Args: "NAME", Summary: "Remove a machine from the cluster",
				About:    "A core machine still has the cluster's keys afterwards, so erase its data directory.",
				Examples: "barrage serve remove chat3.example.com", Action: operator.Do(removeOptions{Options: slowDefaults}, removeMachine),
			},
			{
				Name: "rotate-key", Summary: "Replace the key for chat tokens, or for the console, on all machines",
				About: `
Run it on a core machine. It creates a new keys/tokens.key, and all machines accept both keys.
When your back end signs with the new key, run it again with --finish. That is refused while
the new key is unused, or the old one is still in use. Repeating a step changes nothing.

With --console, it replaces keys/admin.key, and --finish ends all earlier console links.`,
				Examples: "barrage serve rotate-key\nbarrage serve rotate-key --token-algorithm ES256\nbarrage serve rotate-key --finish",
				Action:   operator.Do(rotateOptions{Options: slowDefaults}, rotateKey),
			},
			{
				Name: "replace-ca", Args: "[DIR]", Summary: "Replace the CA between the machines, without an outage",
				About: `
Create a CA with barrage cert init, copy its directory to every core machine, and run this on
each. When all machines trust the new CA, they get certificates from it. Then run it on each
core machine with --finish, which ends the trust in the old CA. Repeating a step changes nothing.`,
				Examples: "barrage serve replace-ca new-ca\nbarrage serve replace-ca --finish",
				Action:   operator.Do(replaceCAOptions{Options: slowDefaults}, replaceCA),
			},
			{
				Name: "console", Summary: "Print a link that signs you in to this machine's console",
				Examples: "barrage serve console --user olga",
				Action:   cli.Do(func() consoleOptions { return consoleOptions{"admin", 12 * time.Hour} }, printConsoleLink),
			},
		},
	}
}

func run(ctx context.Context, c *cli.Call, cfg *Config) error {
	// Reject a flag with an empty value, as from an unset variable in a script. Ignoring it would create an empty cluster.
	for key, value := range map[string]string{"join": cfg.Join, "adopt": cfg.Adopt, "restore": strings.Join(cfg.Restore, "")} {
		if value == "" && c.Origins[key] != "default" {
			return ops.Usagef("%s is empty; give it a value, or leave it out to create an empty cluster", key)
		}
	}

	cfg.file = c.ConfigFile
	for _, key := range slices.Sorted(maps.Keys(c.Origins)) {
		if strings.HasPrefix(c.Origins[key], "--") {
			cfg.flagKeys = append(cfg.flagKeys, key)
		}
	}

	err := Run(ctx, *cfg, c.Out, c.Err)
	if mismatch, ok := errors.AsType[*core.Mismatch](err); ok && mismatch.Replaced() {
		return &core.Mismatch{Err: notInRestoredCluster(cfg.dir(), pki.Core)} // core's own remedy does not apply
	}
	if errors.As(err, new(*core.Fault)) || errors.As(err, new(*core.Mismatch)) {
		return fmt.Errorf("%w\nthe core node's data directory is %s; keep the rest of %s", err, filepath.Join(cfg.dir(), coreDir), cfg.dir())
	}
	return err
}

func notOnCoreMachine(err error) error {
	if local := cli.CheckLocalServer(); local != nil {
		return &ops.UsageError{Err: local}
	}
	return ops.Usagef("%w; run this on a core machine as the server's user or root, and set BARRAGE_DATA if the server has --data", err)
}

// requireLevel returns an error if a step must wait until no machine can be rolled back.
func requireLevel(status *rpc.ClusterStatusResponse, level uint32, step string) error {
	if rpc.AsLevel(status.GetState().GetLevel()) < level {
		return fmt.Errorf("%s needs level %d; upgrade all machines, and then wait for that level, or end rollback at once with barrage core level release", step, level)
	}
	return nil
}

type machineView struct {
	Name    string   `json:"name"`
	Role    pki.Role `json:"role"`
	Serving bool     `json:"serving"`
}

func listMachines(ctx context.Context, c operator.Call, _ *operator.Options) error {
	status, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}

	list := machinesOf(status.GetState())
	return c.Print(list, func(w io.Writer) error {
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "NAME\tROLE\tSERVING")
		for _, m := range list {
			fmt.Fprintf(t, "%s\t%s\t%t\n", operator.Printable(m.Name), m.Role, m.Serving)
		}
		return t.Flush()
	})
}

func machinesOf(state *rpc.ControlState) []machineView {
	serving := map[string]bool{}
	for _, e := range state.GetEdges() {
		serving[e.GetName()] = true
	}

	list := []machineView{}
	for _, n := range state.GetNodes() {
		if name := rpc.NodeName(n.GetId()); !n.GetRemoved() {
			list = append(list, machineView{name, pki.Core, serving[name]})
		}
	}
	for _, m := range state.GetMachines() {
		if !m.GetCore() && m.GetRemovedMs() == 0 {
			list = append(list, machineView{m.GetName(), pki.Edge, serving[m.GetName()]})
		}
		if rpc.MachineJoining(state.GetNodes(), m) { // it has the keys already
			list = append(list, machineView{m.GetName(), pki.Core, serving[m.GetName()]})
		}
	}
	for _, e := range state.GetEdges() { // those that have a certificate, but no record
		name := e.GetName()
		if !rpc.MachineRemoved(state, name) && !slices.ContainsFunc(list, func(m machineView) bool { return m.Name == name }) {
			list = append(list, machineView{name, pki.Edge, true})
		}
	}
	return list
}

type consoleOptions struct {
	User string        `yaml:"user" value:"NAME" help:"your name in the audit log"`
	TTL  time.Duration `yaml:"ttl" help:"how long the link is valid, up to 24h"`
}

// Validate keeps a link from outlasting the revocation of its user.
func (o consoleOptions) Validate() error {
	if o.TTL <= 0 || o.TTL > rpc.RevokeFor {
		return fmt.Errorf("--ttl %s: use at most %s; for lasting access, set up oidc", o.TTL, rpc.RevokeFor)
	}
	return nil
}

func printConsoleLink(_ context.Context, c *cli.Call, o *consoleOptions) error {
	m := machine{dir: cli.DataDir()}
	key, err := stack.ReadKey(m.keyPath(adminKey))
	if err != nil {
		return notOnCoreMachine(err)
	}

	saved, err := os.ReadFile(filepath.Join(m.certificateDir(pki.Operator), stack.ConsoleLink))
	if err != nil {
		return notOnCoreMachine(err)
	}
	address, _, _ := strings.Cut(string(saved), "/#")

	link, err := stack.SignInLink(address, o.User, key, o.TTL)
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	return c.Printf(map[string]string{"url": link}, "%s", link)
}
