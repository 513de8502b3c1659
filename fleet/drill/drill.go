// Package drill is the command "barrage drill". It cuts a part of a running cluster
// off the network for a while. Meanwhile, clients in every region exchange messages
// and check that all guarantees hold. The command reports the longest wait.
package drill

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	corecmd "github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// ErrMissed means that the drill found a violated guarantee or a longer wait than allowed, or
// that it proved nothing because it touched none of its clients.
var ErrMissed = errors.New("the drill failed")

const (
	beforeOutage  = 3 * time.Second            // clients run this long first, to have something to compare with
	afterOutage   = 10 * time.Second           // clients continue this long, while the part returns
	returnTimeout = service.DrillReturnTimeout // after that, every node must respond again within this time
	checkEvery    = time.Second                // time between two checks whether they do
	defaultDelay  = 300 * time.Millisecond     // a little more than half way around the world
	rate          = 5                          // messages per second of each client
	maxRate       = 200                        // messages per second of all clients
)

type options struct {
	operator.Options `yaml:",inline"`

	For      time.Duration `yaml:"for" help:"duration of the outage, 1s to 2m"`
	Recovery time.Duration `yaml:"recovery" help:"recovery objective: the longest that a client may wait for an acknowledgement or a message"`
	Reason   string        `yaml:"reason" help:"reason, for the audit log"`
	Clients  int           `yaml:"clients" help:"number of publishers in each region, and of read-only viewers"`
	Edges    []string      `yaml:"edges" value:"REGION=URL,..." help:"edge URLs that this machine can reach; clients try them in order (default: the URLs that the edges advertise)"`
	CA       string        `yaml:"ca" value:"FILE" help:"CA certificates for verifying the edges (default: the system's)"`
	Key      string        `yaml:"token_key" value:"FILE" help:"private key that signs the clients' tokens (default: anonymous clients)"`
	KeyID    string        `yaml:"token_key_id" value:"ID" help:"key id (kid) for those tokens"`
	Issuer   string        `yaml:"token_issuer" value:"ISS" help:"issuer (iss) of those tokens, for edges with auth.issuer"`
	Audience []string      `yaml:"token_audience" value:"AUD,..." help:"audience (aud) of those tokens, for edges with auth.audience"`
}

// tokens describes the tokens of clients in the rooms that match a pattern.
func (o *options) tokens(rooms string) soak.TokenFlags {
	return soak.TokenFlags{Key: o.Key, KeyID: o.KeyID, Issuer: o.Issuer, Audience: o.Audience, Rooms: rooms}
}

// Validate refuses options that cannot work.
func (o *options) Validate() error {
	switch {
	case o.Recovery <= 0:
		return errors.New("--recovery must be greater than 0")
	case o.For < rpc.MinDrill || o.For > rpc.MaxDrill:
		return fmt.Errorf("--for: use %s to %s", human.Duration(rpc.MinDrill), human.Duration(rpc.MaxDrill))
	case o.Clients < 1 || o.Clients > 100:
		return errors.New("--clients: use 1 to 100")
	}
	return errors.Join(o.tokens("").Check(), o.Options.Validate())
}

type regionOptions struct {
	options `yaml:",inline"`

	Force bool `yaml:"force" help:"start even if the region's clients do not fit into the other regions"`
}

type slowOptions struct {
	options `yaml:",inline"`

	Delay time.Duration `yaml:"delay" help:"latency to add to each round trip, 1ms to 2s"`
}

// Validate refuses options that cannot work.
func (o *slowOptions) Validate() error {
	if o.Delay < time.Millisecond || o.Delay > rpc.MaxDrillDelay {
		return fmt.Errorf("--delay: use 1ms to %s", human.Duration(rpc.MaxDrillDelay))
	}
	return o.options.Validate()
}

// report is the result of a drill. Its JSON is for scripts. Times are in
// milliseconds.
type report struct {
	Part      string       `json:"part"`
	Name      string       `json:"name"`
	Other     string       `json:"other,omitempty"` // for a link: its second region
	Delay     int64        `json:"delay_ms,omitempty"`
	For       int64        `json:"for_ms"`
	Recovery  float64      `json:"recovery_ms"` // the longest wait of a publisher or a viewer
	Objective int64        `json:"objective_ms"`
	Touched   bool         `json:"touched"` // the clients depended on the part that was isolated
	Passed    bool         `json:"held"`    // the drill has passed
	Regions   []string     `json:"regions"` // names of the entries of account.regions, in the same order
	Account   *soak.Report `json:"account"`
}

// A drill is one invocation.
type drill struct {
	options
	Delay              time.Duration // of a slow link
	force              bool          // skip the check for spare capacity in the other regions
	rpc                rpc.OperatorClient
	drills             rpc.DrillsClient // on the same connection
	previousBeginMS    int64            // of the drill before this one
	part               string           // the kind of outage, such as rpc.PartRegion
	name               string           // the region, core node or edge to isolate; for a link: its first region
	other              string           // for a link: its second region
	regions            []string         // of the clients
	urls               [][]string       // endpoints of their edges
	affectsReplication bool             // the part includes a core node that votes, or the link carries a room's log
	warnings           []string         // about regions without clients
	began              time.Time
	record             record

	mu   sync.Mutex // held while printing to call
	call *cli.Call
}

// Command returns the command "barrage drill".
func Command() *cli.Command {
	defaults := options{Options: operator.Defaults(), For: 10 * time.Second, Recovery: 10 * time.Second, Clients: 2}
	outage := func(part, args, summary, example string) *cli.Command {
		return &cli.Command{
			Name: part, Args: args, Summary: summary, About: about, Examples: example,
			Action: cli.Do(func() options { return defaults }, func(ctx context.Context, c *cli.Call, o *options) error {
				return start(ctx, c, &drill{options: *o, part: part})
			}),
		}
	}

	region := outage(rpc.PartRegion, "REGION", "Take a region off the network, as in a power failure", "barrage drill region eu --for 30s")
	region.Action = cli.Do(func() regionOptions { return regionOptions{options: defaults} }, func(ctx context.Context, c *cli.Call, o *regionOptions) error {
		return start(ctx, c, &drill{options: o.options, part: rpc.PartRegion, force: o.Force})
	})

	return &cli.Command{
		Name: "drill", Summary: "Cause a short outage, and check that no message is lost", About: about + "\n" + operator.About,
		Commands: []*cli.Command{
			region,
			outage(rpc.PartCore, "NODE", "Take a core node off the network", "barrage drill core c1 --recovery 5s"),
			outage(rpc.PartEdge, "EDGE", "Take an edge off the network", "barrage drill edge e1 --token-key key.pem"),
			outage(rpc.PartPartition, "REGION REGION", "Cut the link between two regions", "barrage drill partition eu us"),
			{
				Name: rpc.PartSlow, Args: "REGION REGION", Summary: "Add latency to the link between two regions", About: about,
				Examples: "barrage drill slow eu us --delay 500ms",
				Action: cli.Do(func() slowOptions { return slowOptions{defaults, defaultDelay} }, func(ctx context.Context, c *cli.Call, o *slowOptions) error {
					return start(ctx, c, &drill{options: o.options, Delay: o.Delay, part: rpc.PartSlow})
				}),
			},
			abortCommand(),
			corecmd.DrillCommand(),
		},
	}
}

const about = `
The outage is real, and ends by itself after --for. Meanwhile, test clients in every region
exchange messages in a room of their own. The exit code is 1 if a message was lost, duplicated
or reordered, an application would have seen an error, a client waited longer than --recovery,
the outage affected none of the clients, or the drill was aborted. Ctrl-C aborts it, and so does
a real failure that costs a shard its quorum.`

func start(ctx context.Context, c *cli.Call, d *drill) error {
	d.call = c
	d.name = c.Args[0]
	d.other = c.Arg(1)
	d.began = time.Now()
	if d.Key == "" {
		c.Ignoref([]string{"token-key-id"}, "without --token-key")
	}

	conn, err := d.Connect(ctx, c.Err)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()

	d.rpc = rpc.NewOperatorClient(conn)
	d.drills = rpc.NewDrillsClient(conn)
	return d.run(ctx)
}

func (d *drill) isLinkDrill() bool { return rpc.IsLinkDrill(&rpc.Drill{Part: d.part}) }

func (d *drill) run(ctx context.Context) error {
	if err := d.prepare(ctx); err != nil {
		return err
	}
	for _, warning := range d.warnings {
		d.call.Warnf("%s", warning)
	}

	cfg := soak.Config{
		Regions: d.urls, Clients: d.Clients, Viewers: d.Clients, Rate: min(float64(rate*d.Clients*len(d.urls)), maxRate),
		Room: "drill-" + rand.Text()[:6] + "-", Duration: beforeOutage + d.For + afterOutage,
	}
	var err error
	cfg.Tokens, err = soak.NewIssuer(d.tokens(cfg.Room + "*"))
	if err != nil {
		return err
	}
	if d.CA != "" {
		roots, err := pki.LoadRoots(d.CA)
		if err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
		cfg.TLS = &tls.Config{RootCAs: roots}
	}

	stopProgress := d.showProgress(ctx, cfg.Duration)
	defer stopProgress()

	clientsCtx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	interrupted := errors.New("interrupted before the outage began")
	account, err := soak.Run(clientsCtx, cfg, func() {
		if !d.warmUp(ctx) {
			return
		}
		d.previousBeginMS = cmp.Or(d.check(ctx).GetDrill().GetBeginsMs(), d.previousBeginMS)
		if err := d.startOutage(ctx); err != nil {
			interrupted = fmt.Errorf("interrupted: %w", err)
			stop(err)
			return
		}

		// This cannot wait until Run returns, because the clients first finish messages that the outage may delay.
		interrupted = errors.New("interrupted after the outage had ended")
		if err := d.awaitEnd(ctx); err != nil {
			interrupted = err
			stop(err)
		} else if ctx.Err() != nil {
			interrupted = fmt.Errorf("interrupted; %s", d.endOutage(ctx))
		}
	})
	if ctx.Err() != nil {
		return interrupted
	}
	if cause := context.Cause(clientsCtx); errors.Is(cause, ErrAborted) {
		return cause
	}
	if err != nil {
		return fmt.Errorf("the drill's clients failed: %w; if they cannot connect to the edges, name a private CA with --ca, other URLs with --edges, or a key that they accept with --token-key", err)
	}
	if err := context.Cause(clientsCtx); err != nil { // core has refused
		return err
	}

	d.record.note(time.Now(), "the test clients have checked every message")
	err = d.awaitNodes(ctx)
	if aborted := d.checkAborted(ctx); aborted != nil { // in the last moment, or our node has heard of it late
		return aborted
	}
	if err == nil {
		err = d.evaluate(account)
	}
	if ctx.Err() == nil {
		d.store(ctx, account, err)
	}
	return err
}

// prepare finds the part to isolate, and the endpoints for the clients. It refuses to
// work on a cluster that already has a problem.
func (d *drill) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()

	clusterStatus, err := service.StatusForDrill(ctx, func(ctx context.Context) (*rpc.ClusterStatusResponse, error) {
		return d.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	})
	if err != nil {
		return rpc.Explain(err, d.Server)
	}
	if err := survey.FitForDrill(clusterStatus); err != nil {
		return fmt.Errorf("%w; see barrage core status", err)
	}

	if err := d.checkNames(clusterStatus.GetState()); err != nil {
		return err
	}

	// Check that the other regions have spare capacity for the clients of an isolated region.
	planned := service.Drill{Part: d.part, Name: d.name, Force: d.force}
	if err := planned.CheckSpareCapacity(clusterStatus); err != nil {
		return fmt.Errorf("%w; add edges in other regions, or use --force to run the drill anyway", err)
	}

	d.previousBeginMS = clusterStatus.GetState().GetDrill().GetBeginsMs()
	d.affectsReplication = d.hitsVoter(clusterStatus) || d.hitsReplication(clusterStatus)
	return d.findEndpoints(clusterStatus.GetState())
}

// checkNames returns an error that lists the existing names if there is no part with this
// name.
func (d *drill) checkNames(state *rpc.ControlState) error {
	var names []string
	// add collects what the user could have named: regions, or the processes of the drill's kind.
	add := func(part, region, name string) {
		switch d.part {
		case rpc.PartRegion, rpc.PartPartition, rpc.PartSlow:
			names = append(names, region)
		case part:
			names = append(names, name)
		}
	}

	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			add(rpc.PartCore, n.GetRegion(), n.GetId())
		}
	}
	for _, e := range state.GetEdges() {
		add(rpc.PartEdge, e.GetRegion(), e.GetName())
	}
	slices.Sort(names)
	names = slices.Compact(names)

	kind := d.part
	wanted := []string{d.name}
	if d.isLinkDrill() {
		kind = rpc.PartRegion
		wanted = append(wanted, d.other)
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			return ops.Usagef("there is no %s %q; use one of: %s", kind, name, operator.Printable(strings.Join(names, ", ")))
		}
	}
	return nil
}

// warmUp lets the clients exchange messages for a while. It returns false if ctx ends first.
func (d *drill) warmUp(ctx context.Context) bool {
	d.logf("%d clients exchange messages in %s, and as many only read", d.Clients*len(d.urls), strings.Join(d.regions, ", "))
	d.record.note(time.Now(), fmt.Sprintf("%d test clients publish, and as many only read", d.Clients*len(d.urls)))
	return sleep(ctx, beforeOutage)
}

// startOutage asks core to begin the outage.
func (d *drill) startOutage(ctx context.Context) error {
	// Even after an interruption, we must learn whether there is an outage to end.
	requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.Timeout)
	defer cancel()
	id, err := service.StartDrill(requestCtx, d.rpc, service.Drill{
		Part: d.part, Name: d.name, Other: d.other, ForMS: uint32(d.For.Milliseconds()), DelayMS: uint32(d.Delay.Milliseconds()), Reason: d.Reason,
	})
	if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Unavailable {
		// Core may have received the request.
		return fmt.Errorf("begin the drill: %w. The outage may have begun anyway, and then ends by itself after %s", rpc.Explain(err, d.Server), human.Duration(d.For))
	}
	if err != nil {
		return fmt.Errorf("begin the drill: %w", rpc.Explain(err, d.Server))
	}
	d.record.begin(id, time.Now())

	name := operator.Printable(d.name)
	other := operator.Printable(d.other)
	switch d.part {
	case rpc.PartPartition:
		d.logf("the link between %s and %s is cut for %v, and returns by itself", name, other, human.Duration(d.For))
	case rpc.PartSlow:
		d.logf("round trips between %s and %s take %v longer for %v", name, other, human.Duration(d.Delay), human.Duration(d.For))
	default:
		d.logf("%s %s leaves the network for %v, and returns by itself", d.part, name, human.Duration(d.For))
	}
	return nil
}

// timeLeft returns how long it takes until the outage ends by itself.
func (d *drill) timeLeft() time.Duration { return time.Until(d.record.outageStart.Add(d.For)) }

// awaitNodes waits until every node responds again, and follows its leaders.
func (d *drill) awaitNodes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	for {
		requestCtx, stop := context.WithTimeout(ctx, d.Timeout)
		clusterStatus, err := d.rpc.ClusterStatus(requestCtx, &rpc.StatusRequest{})
		stop()
		if err == nil && survey.FitForDrill(clusterStatus) == nil {
			d.logf("every core node responds again")
			return nil
		}

		if sleep(ctx, checkEvery) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%w: there is still no status after %v: %w", ErrMissed, human.Duration(returnTimeout), rpc.Explain(err, d.Server))
		}
		if len(clusterStatus.GetUnreachable()) == 0 {
			return fmt.Errorf("%w: a voter still does not follow its leader after %v; see barrage status", ErrMissed, human.Duration(returnTimeout))
		}
		return fmt.Errorf("%w: %s still cannot be reached after %v; see barrage core status", ErrMissed, strings.Join(clusterStatus.GetUnreachable(), ", "), human.Duration(returnTimeout))
	}
}

// evaluate prints the report. If the drill has failed, it returns ErrMissed with all reasons.
// account is what the test clients have measured; its Max is the longest wait for an acknowledgement.
func (d *drill) evaluate(account *soak.Report) error {
	r := report{
		Part: d.part, Name: d.name, Other: d.other, Delay: d.Delay.Milliseconds(), For: d.For.Milliseconds(),
		Recovery: max(account.Max, account.ViewerSilence), Objective: d.Recovery.Milliseconds(),
		Touched: d.touched(account), Regions: d.regions, Account: account,
	}
	r.Passed = r.Touched && r.Recovery <= float64(r.Objective) && len(account.Errors)+len(account.Broken) == 0
	if err := d.print(&r); err != nil {
		return err
	}

	if r.Passed {
		return nil
	}

	reasons := append(slices.Clone(account.Broken), account.Errors...)
	if account.Max > float64(r.Objective) {
		reasons = append(reasons, fmt.Sprintf("a client waited %s for an acknowledgement; the objective is %v", seconds(account.Max), human.Duration(d.Recovery)))
	}
	if account.ViewerSilence > float64(r.Objective) {
		reasons = append(reasons, fmt.Sprintf("a viewer received no message for %s; the objective is %v", seconds(account.ViewerSilence), human.Duration(d.Recovery)))
	}
	if !r.Touched {
		d.record.inconclusive = len(reasons) == 0
		reasons = append(reasons, d.explainUntouched())
	}
	return fmt.Errorf("%w: %s", ErrMissed, strings.Join(reasons, "\n"))
}

func (d *drill) print(r *report) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.call.Print(r, func(w io.Writer) error { return d.write(w, r) })
}

func (d *drill) write(out io.Writer, r *report) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nclients of\tacknowledged\tlongest silence\tof a viewer")
	for i, region := range r.Account.Regions {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", operator.Printable(r.Regions[i]), region.Acknowledged, seconds(region.Silence), seconds(region.ViewerSilence))
	}

	fmt.Fprintf(w, "\n%d sent, %d acknowledged, %d delivered; %d guarantees violated, %d errors\n", r.Account.Sent, r.Account.Acknowledged, r.Account.Delivered, len(r.Account.Broken), len(r.Account.Errors))
	if r.Touched {
		fmt.Fprintf(w, "recovered after %s; the objective is %v\n", seconds(r.Recovery), human.Duration(d.Recovery))
	} else {
		fmt.Fprintln(w, "the outage affected none of the clients")
	}
	return w.Flush()
}

func seconds(ms float64) string { return fmt.Sprintf("%.1f s", ms/1000) }

// logf prints a step of the drill. The drill continues even if its output cannot be written.
func (d *drill) logf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.call.JSON {
		_ = d.call.Printf(nil, "%5.1fs  %s", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// showProgress shows the elapsed time until stop is called.
func (d *drill) showProgress(ctx context.Context, planned time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var showing sync.WaitGroup
	showing.Go(func() {
		for sleep(ctx, time.Second) {
			d.mu.Lock()
			d.call.Progressf("%s of about %s", human.Duration(time.Since(d.began).Round(time.Second)), human.Duration(planned))
			d.mu.Unlock()
		}
	})
	return func() { cancel(); showing.Wait() }
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
