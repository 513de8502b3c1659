package serve

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/fleet/dev/demo"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An importer fills a machine from backups or from a dev server's data. It changes no source.
type importer struct {
	parts
	out     io.Writer
	newKeys bool // the machine had no CA key before this start, so its keys are newly created
}

// importID identifies what the configuration asks to import. It is a digest, because a signed URL is a secret.
func (c Config) importID() string {
	request := fmt.Sprintf("%q %q %q", c.Adopt, c.Restore, c.RestoreTime)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(request)))
}

// begin marks the machine as importing, and creates the core node's data. If that fails, it removes the mark, so that
// the machine can still start as before.
func (x importer) begin(ctx context.Context) error {
	previous, readErr := readMachine(x.m.dir)

	// The restore checks the members that its sources list. This machine may know later ones, whose cluster was itself restored.
	if len(previous.Peers) > 0 {
		restored := claim.Restore{Address: x.advertisedCore(), Members: append(slices.Clip(previous.Peers), x.advertisedCore())}
		if err := restored.Check(ctx, x.cfg.Core.Dial.Dial(nil), x.cfg.Displace); err != nil {
			return endOnConflict(err, "start without --restore and --adopt")
		}
	}

	if err := x.m.save(); err != nil {
		return err
	}

	switch err := x.restore(ctx); {
	case err == nil || x.m.hasCoreData():
		return err
	case readErr != nil:
		// There was no readable machine file before, so leave none behind.
		return errors.Join(err, os.Remove(x.m.path(machineFile)))
	default:
		return errors.Join(err, previous.save())
	}
}

// restore clears what an earlier start has left, and creates the core node's data from the configured sources.
func (x importer) restore(ctx context.Context) (err error) {
	// Do not reuse the data of an interrupted import, which may have signed only some stages of a filter set again.
	if x.m.hasCoreData() {
		to, err := datadir.SetAside(x.m.path(coreDir), "import-"+time.Now().UTC().Format("20060102T150405.000"))
		if err != nil {
			return err
		}
		fmt.Fprintln(x.out, "The data of an unfinished start was moved to", to)
	}

	sources := splitSources(x.cfg.Restore)
	if x.cfg.Adopt != "" {
		if sources, err = dev.CoreDirs(x.cfg.Adopt); err != nil {
			return err
		}
		lock, err := stack.Lock(x.cfg.Adopt)
		if err != nil {
			return ops.Usagef("adopt %s: %w; stop the dev server", x.cfg.Adopt, err)
		}
		defer lock.Close()
	}

	// The edge's cached word lists may be newer than the restored ones.
	if err := os.RemoveAll(x.m.path(rulesDir)); err != nil {
		return err
	}
	if err := os.RemoveAll(x.m.path(lastBackupFile)); err != nil { // the new cluster has no backup yet
		return err
	}
	return x.restoreFrom(ctx, sources)
}

// restoreFrom writes the core node's data directory.
func (x importer) restoreFrom(ctx context.Context, sources []string) error {
	if len(sources) == 0 {
		return ops.Usagef("restore names no source; give a backup or a core directory")
	}

	network, err := x.cfg.Outbound.Load()
	if err != nil {
		return err
	}

	request := job.Restore{
		From: sources, IdentityFile: x.cfg.Identity, Time: x.cfg.RestoreTime, Network: network,
		Data: x.m.path(coreDir), Node: x.m.Name, Advertise: x.advertisedCore(), Displace: x.cfg.Displace,
		Stdin: os.Stdin, Reporter: jobReporter{"barrage core restore", x.out}, PlanOutput: x.out,
	}
	if err := job.CheckNode(request.Node, request.Advertise); err != nil {
		return &ops.UsageError{Err: err}
	}

	_, err = request.Run(ctx)
	if fork, ok := errors.AsType[*restore.ForkError](err); ok {
		fork.Flag = "--restore"
		return &ops.UsageError{Err: fork}
	}
	return endOnConflict(err, "run barrage serve remove "+x.m.Name+" on one of them, and start this machine with an empty directory and --join")
}

// endOnConflict makes the refusal of a restore end the process, because a person is waiting for its result.
func endOnConflict(err error, howToRejoin string) error {
	if conflict, ok := errors.AsType[*claim.Conflict](err); ok {
		return ops.Usagef("%s\nto copy the data from the running machines, %s", conflict.Reason, howToRejoin)
	}
	return err
}

// splitSources splits the items of a configuration file's list at commas, as the flag does.
func splitSources(items []string) (sources []string) {
	for source := range strings.SplitSeq(strings.Join(items, ","), ",") {
		if name := strings.TrimSpace(source); name != "" {
			sources = append(sources, name)
		}
	}
	return sources
}

// adapt makes the restored state fit this cluster, before any client can connect.
func (x importer) adapt(ctx context.Context, conn *grpc.ClientConn, state *rpc.ControlState) error {
	key, err := stack.ReadKey(x.m.keyPath(stack.FilterKey))
	if err != nil {
		return err
	}
	for _, set := range state.GetFilters() {
		if err := x.importSet(ctx, conn, set, key); err != nil {
			return fmt.Errorf("import the word lists %s: %w", set.GetName(), err)
		}
	}

	core := rpc.NewOperatorClient(conn)
	switch {
	case x.cfg.Adopt != "":
		return x.undoDevSettings(ctx, core, state)
	case x.newKeys:
		fmt.Fprintf(x.out, "Warning: %s was empty, so all keys are new. Earlier tokens and secrets of webhooks do not work.\n", x.m.path(keysDir))
		fmt.Fprintln(x.out, "If you have a copy of the keys, stop the server and put it back before other machines join. Then start, and push your word lists again.")
	default:
		if err := x.printKeyAges(); err != nil {
			return err
		}
	}
	return x.removeMachines(ctx, core, state)
}

// printKeyAges lets the operator notice a copy of the keys from before one was replaced. The restore cannot know that
// itself, because backups contain no keys, and may be older than the replacement too.
func (x importer) printKeyAges() error {
	fmt.Fprintf(x.out, "Check the dates of the keys in %s. If you have replaced one since, the old one works again, so repeat that:\n", x.m.path(keysDir))

	if !x.cfg.Auth.Configured() {
		if err := x.printRotation("the token key", tokenkey.Chat); err != nil {
			return err
		}
	}
	if err := x.printRotation("the console's key", tokenkey.Admin); err != nil {
		return err
	}

	ca, err := pki.LoadCA(x.m.path(keysDir))
	if err != nil {
		return err
	}
	fmt.Fprintf(x.out, "  - the CA was created on %s (barrage serve replace-ca)\n", ca.Created().UTC().Format(time.DateOnly))
	return nil
}

func (x importer) printRotation(name string, purpose tokenkey.Purpose) error {
	keys, err := x.m.keyStore(purpose).Read()
	if err != nil {
		return err
	}

	age := "has never been rotated"
	if keys.Version > 0 {
		age = "was last rotated on " + time.UnixMilli(keys.Version).UTC().Format(time.DateOnly)
	}
	fmt.Fprintf(x.out, "  - %s %s (%s)\n", name, age, purpose.RotateCommand())
	return nil
}

// removeMachines removes all other machines from the restored cluster, so that they must join again.
// A backup may still list machines that the operator removed after it was taken.
func (x importer) removeMachines(ctx context.Context, core rpc.OperatorClient, state *rpc.ControlState) error {
	if state.GetLevel() < rpc.LevelMachines { // the source is from separate processes
		return nil
	}

	names := map[string]bool{}
	for _, n := range state.GetNodes() {
		names[rpc.NodeName(n.GetId())] = true
	}
	delete(names, x.m.Name)
	for _, m := range state.GetMachines() {
		names[m.GetName()] = true
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		res, err := core.SetMachine(ctx, &rpc.ChangeMachine{Op: &rpc.ChangeMachine_Remove{Remove: name}})
		if err := cmp.Or(err, res.Err()); err != nil && protocol.Code(res.GetCode()) != protocol.NotFound {
			return fmt.Errorf("remove the machine %s: %w", name, err)
		}
	}

	fmt.Fprintln(x.out, "The restored cluster has only this machine. Any others, including edges, must join again: see barrage serve invite.")
	return nil
}

func (x importer) undoDevSettings(ctx context.Context, core rpc.OperatorClient, state *rpc.ControlState) error {
	for _, p := range state.GetPlacements() { // their homes are simulated regions
		res, err := core.SetPlacement(ctx, &rpc.ChangePlacement{Name: p.GetName(), Home: new(""), Survive: new(rpc.SurviveRegion)})
		if err := cmp.Or(err, res.Err()); err != nil {
			fmt.Fprintf(x.out, "Warning: the placement %s keeps its home; change it with barrage placement set: %v\n", p.GetName(), err)
		}
	}

	if len(state.GetWebhooks().GetWebhooks()) > 0 {
		fmt.Fprintln(x.out, "The webhooks have new secrets, and cannot reach this machine or private networks: see barrage webhook list.")
	}

	old := state.GetPolicies()
	res, err := core.SetPolicies(ctx, &rpc.PutPolicies{Expect: old.GetVersion(), Policies: dev.WithoutOpenAccess(old.GetPolicies())})
	return inSection("close the dev server's public tracks", cmp.Or(err, res.Err()))
}

// importSet signs a filter set for this cluster, or removes it if it is the demo's sample.
func (x importer) importSet(ctx context.Context, conn *grpc.ClientConn, set *rpc.FilterSet, key ed25519.PrivateKey) error {
	var bundles []*bundle.Bundle
	for _, stage := range set.GetStages() { // all are read first, because a stage replaces others
		b, err := fetchBundle(ctx, rpc.NewCoreClient(conn), stage.GetDigest())
		if err != nil {
			return err
		}
		bundles = append(bundles, b)
	}

	if x.cfg.Adopt != "" && len(bundles) == 1 && demo.IsSampleList(bundles[0].Lists) {
		fmt.Fprintf(x.out, "The demo's word list is left out. The sample messages in %s and on the sample video are copied.\n", set.GetRooms())
		res, err := rpc.NewOperatorClient(conn).DropFilter(ctx, &rpc.RemoveFilter{Name: set.GetName()})
		return cmp.Or(err, res.Err())
	}
	return signAgain(ctx, conn, set, bundles, key)
}

// signAgain signs the word lists of each stage with this cluster's key, and uploads them as new versions.
// bundles[i] belongs to stage i of the set. It does nothing if that key has signed all of them already.
func signAgain(ctx context.Context, conn *grpc.ClientConn, set *rpc.FilterSet, bundles []*bundle.Bundle, key ed25519.PrivateKey) error {
	var version uint64
	for _, stage := range set.GetStages() {
		version = max(version, stage.GetVersion())
	}

	ownKeyID := bundle.KeyID(key.Public().(ed25519.PublicKey))
	if !slices.ContainsFunc(bundles, func(b *bundle.Bundle) bool { return b.KeyID != ownKeyID }) {
		return nil
	}

	for i, b := range bundles {
		version++
		stage := proto.CloneOf(set.GetStages()[i])
		stage.Version, b.Version = version, version
		data, err := bundle.Make(b.Manifest, b.Lists, key)
		if err != nil {
			return err
		}
		res, err := remote.Send(ctx, rpc.NewOperatorClient(conn), &rpc.PutFilter{Name: set.GetName(), Stage: stage}, data)
		if err := cmp.Or(err, res.Err()); err != nil {
			return err
		}
	}
	return nil
}

func fetchBundle(ctx context.Context, core rpc.CoreClient, digest []byte) (*bundle.Bundle, error) {
	stream, err := core.FetchFilter(ctx, &rpc.FetchFilterRequest{Digest: digest})
	var data []byte
	for err == nil {
		var chunk *rpc.FilterChunk
		chunk, err = stream.Recv()
		data = append(data, chunk.GetData()...)
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return bundle.Unverified(data) // the operator has chosen the source
}
