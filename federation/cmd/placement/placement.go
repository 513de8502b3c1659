// Package placement is the command "barrage placement". It shows and changes where rooms are stored and led, and
// splits shards. It uses the Operator service of a core node.
package placement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/plantext"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const moveTimeout = time.Hour // whole shards may be copied between regions

const aboutWaiting = "The command shows the progress until the change is complete. The change goes on if you\ninterrupt it; barrage placement show --wait resumes waiting."

// Command returns the command "barrage placement".
func Command() *cli.Command {
	quick := operator.Defaults()
	waiting := waitOptions{Options: operator.Defaults()}
	waiting.Timeout = moveTimeout

	return &cli.Command{
		Name: "placement", Summary: "Choose where rooms are stored and led, and split shards", About: operator.About,
		Commands: []*cli.Command{
			{
				Name: "list", Summary: "List the placements with their homes, and what their rooms survive",
				Examples: "barrage placement list", Action: operator.Do(quick, list),
			},
			{
				Name: "show", Args: "PLACEMENT", Summary: "Show a placement's shards, their nodes, and the progress of a change",
				Examples: "barrage placement show default\nbarrage placement show eu --wait", Action: operator.Do(showOptions{Options: waiting.Options}, show),
			},
			{
				Name: "add", Args: "PLACEMENT", Summary: "Add a placement, and move rooms to it",
				About:    "Without flags, each of its shards has three voters and survives the loss of a region.",
				Examples: "barrage placement add tokyo --home ap --survive zone --rooms 'jp-*'\nbarrage placement add eu --home eu --survive zone --regions eu",
				Action:   operator.Do(changeOptions{waitOptions: waiting}, add),
			},
			{
				Name: "set", Args: "PLACEMENT", Summary: "Change a placement; its leaders and replicas follow",
				About:    "Only the flags that you give are changed.\n" + aboutWaiting,
				Examples: "barrage placement set default --home us\nbarrage placement set default --voters 3 --shards 6",
				Action:   operator.Do(setOptions{changeOptions: changeOptions{waitOptions: waiting}}, set),
			},
			{
				Name: "remove", Args: "PLACEMENT", Summary: "Remove a placement that has no rooms",
				Examples: "barrage placement remove tokyo", Action: operator.Do(quick, remove),
			},
			{
				Name: "split", Args: "SHARD", Summary: "Move half of a shard's rooms to a new shard",
				About:    "Shards are never merged again.\n" + aboutWaiting,
				Examples: "barrage placement split 1", Action: operator.Do(splitOptions{waitOptions: waiting}, split),
			},
			{
				Name: "pause", Summary: "Stop splitting shards and moving replicas, in all placements",
				Examples: "barrage placement pause", Action: operator.Do(quick, pause(true)),
			},
			{
				Name: "resume", Summary: "Continue after a pause",
				Examples: "barrage placement resume", Action: operator.Do(quick, pause(false)),
			},
		},
	}
}

// readStatus reads the cluster's status. It has a short timeout of its own, so that a node that hangs
// does not use up the long timeout of a change.
func readStatus(ctx context.Context, c operator.Call) (*rpc.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err == nil && st.GetState().GetCluster() == "" {
		err = errors.New("this core node is not a member of a cluster yet; choose another node with --server")
	}
	return st, err
}

func list(ctx context.Context, c operator.Call, _ *operator.Options) error {
	st, err := readStatus(ctx, c)
	if err != nil {
		return err
	}
	all := service.Placements(st)
	return c.Print(all, func(w io.Writer) error { return writeList(w, all) })
}

type showOptions struct {
	operator.Options `yaml:",inline"`

	Wait bool `yaml:"wait" help:"first wait until its rooms, replicas and leaders are in place"`
}

func show(ctx context.Context, c operator.Call, o *showOptions) error {
	st, err := readStatus(ctx, c)
	if err != nil {
		return err
	}
	p := service.FindPlacement(st, c.Args[0])
	if p == nil {
		return fmt.Errorf("unknown placement %.80q; barrage placement list shows them", c.Args[0])
	}
	if o.Wait {
		return follow(ctx, c, change{placement: p.Name, arrived: func(*rpc.ControlState) bool { return true }}, false)
	}
	return printPlacement(c, p)
}

type waitOptions struct {
	operator.Options `yaml:",inline"`

	NoWait bool `yaml:"no_wait" help:"do not wait until the change is complete"`
}

type changeOptions struct {
	waitOptions `yaml:",inline"`

	Rooms    []string `yaml:"rooms" value:"PATTERN,..." help:"all patterns of its rooms, which keep their policies; empty: none"`
	Home     string   `yaml:"home" value:"REGION" help:"region where the leaders should be; empty: any region"`
	Survive  string   `yaml:"survive" value:"LOSS" help:"region: the voters are in three regions or more; zone: they are in the home region"`
	Regions  []string `yaml:"regions" value:"REGION,..." help:"the only regions that may store its rooms; empty: all"`
	Voters   string   `yaml:"voters" value:"N" help:"voters of each shard: 3, 5 or 7; all: every node has every shard"`
	Learners uint32   `yaml:"learners" help:"copies of each shard outside the home region, without a vote"`
	Shards   uint32   `yaml:"shards" help:"split its shards until there are this many; they are never merged"`
	DryRun   bool     `yaml:"dry_run" help:"only check that the cluster can do it"`

	AcceptLoss bool `yaml:"accept_loss" help:"confirm that --rooms ends the confinement of rooms, as the plan says"`
}

// request returns the change that the given flags request.
func (o *changeOptions) request(c operator.Call) (*rpc.ChangePlacement, error) {
	req := &rpc.ChangePlacement{
		Name: c.Args[0], DryRun: o.DryRun, Home: given(c, "home", o.Home), Survive: given(c, "survive", o.Survive),
		Learners: given(c, "learners", o.Learners), MinShards: given(c, "shards", o.Shards),
	}
	if c.Given("rooms") {
		req.Rooms, req.AcceptLoss = &rpc.PatternList{Patterns: o.Rooms}, o.AcceptLoss
	}
	if c.Given("regions") {
		req.Regions = &rpc.RegionList{Names: o.Regions}
	}

	switch n, err := strconv.ParseUint(o.Voters, 10, 32); {
	case !c.Given("voters"):
	case o.Voters == "all":
		req.Voters = new(uint32(0))
	case err != nil || n == 0:
		return nil, ops.Usagef("--voters %.20q: use 3, 5, 7 or all", o.Voters)
	default:
		req.Voters = new(uint32(n))
	}
	return req, nil
}

// given returns a pointer to a flag's value, or nil if the user has not given the flag.
func given[T any](c operator.Call, flag string, value T) *T {
	if !c.Given(flag) {
		return nil
	}
	return &value
}

func add(ctx context.Context, c operator.Call, o *changeOptions) error {
	return o.apply(ctx, c, applyMode{create: true})
}

type setOptions struct {
	changeOptions `yaml:",inline"`

	Create bool `yaml:"create" help:"add the placement if it does not exist"`
}

func set(ctx context.Context, c operator.Call, o *setOptions) error {
	if !o.Create && !slices.ContainsFunc([]string{"rooms", "home", "survive", "regions", "voters", "learners", "shards"}, c.Given) {
		return ops.Usagef("say what to change, with --home, --survive, --regions, --voters, --learners, --shards or --rooms")
	}
	return o.apply(ctx, c, applyMode{create: o.Create, mayExist: true})
}

// applyMode has the differences between the commands add and set.
type applyMode struct {
	create   bool // add the placement if it is missing
	mayExist bool // change an existing placement instead of failing
}

// apply sends the change to core, and follows its progress.
func (o *changeOptions) apply(ctx context.Context, c operator.Call, mode applyMode) error {
	req, err := o.request(c)
	if err != nil {
		return err
	}
	st, err := readStatus(ctx, c)
	if err != nil {
		return err
	}
	old := rpc.FindPlacement(st.GetState(), req.GetName())

	var plan *rpc.PolicyPlan
	if mode.mayExist {
		req.Create = mode.create
		plan, err = service.SetPlacement(ctx, c.Core, req)
	} else {
		plan, err = service.AddPlacement(ctx, c.Core, st.GetState(), req)
	}
	if service.IsConflict(err, service.PlacementExists) {
		return fmt.Errorf("%w; change it with barrage placement set", err)
	}

	plantext.Warn(c, plan)
	if err := plantext.Explain(c, plan, err); err != nil {
		return err
	}
	if shards := len(old.GetShards()); o.Shards > 0 && int(o.Shards) < shards {
		c.Warnf("%s keeps its %d shards, because shards are never merged; --shards is only the least number", old.GetName(), shards)
	}

	if o.DryRun {
		result := map[string]any{"possible": true}
		lines := ""
		if plan != nil {
			result["plan"] = service.OfPlan(plan)
			lines = plantext.Lines(plan, false)
		}
		return c.Printf(result, "the cluster can do this; nothing was changed%s", lines)
	}

	if lines := plantext.Lines(plan, true); lines != "" && !c.JSON {
		fmt.Fprintln(c.Out, strings.TrimSpace(lines))
	}
	return follow(ctx, c, change{
		placement: req.GetName(), undo: undo(old, req), arrived: func(s *rpc.ControlState) bool { return service.HasChange(s, req) },
	}, o.NoWait)
}

func remove(ctx context.Context, c operator.Call, _ *operator.Options) error {
	if _, err := service.SetPlacement(ctx, c.Core, &rpc.ChangePlacement{Name: c.Args[0], Remove: true}); err != nil {
		return err
	}
	return c.Printf(map[string]string{"removed": c.Args[0]}, "the placement %s is removed", operator.Printable(c.Args[0]))
}

type splitOptions struct {
	waitOptions `yaml:",inline"`

	Cancel bool `yaml:"cancel" help:"cancel a split that has not finished"`
}

func split(ctx context.Context, c operator.Call, o *splitOptions) error {
	n, err := strconv.ParseUint(c.Args[0], 10, 32)
	if err != nil {
		return ops.Usagef("%.20q is not the number of a shard; barrage placement show PLACEMENT lists them", c.Args[0])
	}
	st, err := readStatus(ctx, c)
	if err != nil {
		return err
	}

	shard := uint32(n)
	if o.Cancel {
		if err := service.CancelSplit(ctx, c.Core, shard); err != nil {
			return err
		}
		return c.Printf(map[string]uint32{"cancelled": shard}, "the split of shard %d is cancelled, unless the shard has just carried it out", shard)
	}

	visible, err := service.SplitShard(ctx, c.Core, st.GetState(), shard)
	if err != nil {
		return err
	}
	cancel := fmt.Sprintf("barrage placement split %d --cancel", shard)
	return follow(ctx, c, change{placement: rpc.PlacementOf(st.GetState(), shard).GetName(), shard: shard, undo: cancel, arrived: visible}, o.NoWait)
}

func pause(paused bool) func(context.Context, operator.Call, *operator.Options) error {
	return func(ctx context.Context, c operator.Call, _ *operator.Options) error {
		if err := service.PauseMoves(ctx, c.Core, paused); err != nil {
			return err
		}
		text := "splits and moves continue; barrage placement list shows their progress"
		if paused {
			text = "no shard is split and no replica moves until you run barrage placement resume"
		}
		return c.Printf(map[string]bool{"paused": paused}, "%s", text)
	}
}
