// Package drill is the command "barrage drill". It cuts a part of a running cluster
// off the network for a while. Meanwhile, clients in every region exchange messages
// and check that all promises are kept. The command reports the longest wait.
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
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/transport"
)

const usage = `Usage: barrage drill region REGION [flags]   like a power failure of a region
       barrage drill core NODE [flags]       a core node, as "barrage core status" names it
       barrage drill edge EDGE [flags]       an edge
       barrage drill partition REGION REGION [flags]   cut the link between two regions
       barrage drill slow REGION REGION [flags]        delay it, by --delay

This is a real outage: the processes leave the network for --for, and return by
themselves. Clients in every region exchange messages in a separate room and check
every message. The exit code is 1 when one was lost, doubled or out of order, when
an application would have seen an error, when a client waited longer than --recovery,
or when the outage touched none of the clients.

The command asks the core node at --server (or BARRAGE_CORE_SERVER) with the
credentials in --tls (or BARRAGE_OPERATOR_TLS). See barrage drill region --help.
`

// ErrMissed says that the drill found a broken promise or a longer wait than allowed, or
// that it proved nothing because it touched none of its clients.
var ErrMissed = errors.New("the drill failed")

const (
	beforeOutage  = 3 * time.Second        // clients run this long first, to have something to compare with
	afterOutage   = 10 * time.Second       // clients continue this long, while the part returns
	returnTimeout = time.Minute            // after that, every node must answer again within this time
	checkEvery    = time.Second            // time between two checks whether they do
	defaultDelay  = 300 * time.Millisecond // a little more than half way around the world
	rate          = 5                      // messages per second of each client
	maxRate       = 200                    // messages per second of all clients
)

type options struct {
	operator.Options `yaml:",inline"`

	For      time.Duration `yaml:"for" help:"length of the outage: 1s to 2m"`
	Delay    time.Duration `yaml:"delay" help:"for slow: what each round trip takes longer, up to 2s; 0: 300ms"`
	Recovery time.Duration `yaml:"recovery" help:"the objective: the longest time that a client may wait for an acknowledgement"`
	Reason   string        `yaml:"reason" help:"why, for the audit log"`
	Clients  int           `yaml:"clients" help:"number of clients in each region"`
	Edges    []string      `yaml:"edges" help:"URLs of a region's edges, as reached from this machine, as REGION=URL; clients start with the first one; default: the URLs that the cluster has"`
	CA       string        `yaml:"ca" help:"file with the CA certificates of the edges; empty: the system's"`
	Key      string        `yaml:"token_key" help:"private key file that signs the clients' tokens; empty: no tokens are needed"`
	KeyID    string        `yaml:"token_key_id" help:"kid of these tokens"`
	JSON     bool          `yaml:"json" help:"for scripts"`
}

// Validate refuses options that cannot work.
func (o *options) Validate() error {
	switch {
	case o.Timeout <= 0 || o.Recovery <= 0:
		return errors.New("timeout and recovery must be more than 0")
	case o.For < rpc.MinDrill || o.For > rpc.MaxDrill:
		return fmt.Errorf("for: use %v to %v", rpc.MinDrill, rpc.MaxDrill)
	case o.Delay != 0 && o.Delay < time.Millisecond || o.Delay > rpc.MaxDrillDelay:
		return fmt.Errorf("delay: use 1ms to %v", rpc.MaxDrillDelay)
	case o.Clients < 1 || o.Clients > 100:
		return errors.New("clients: use 1 to 100")
	}
	return nil
}

// report is the result of a drill. Its JSON is for scripts. Times are in
// milliseconds.
type report struct {
	Part      string       `json:"part"`
	Name      string       `json:"name"`
	Other     string       `json:"other,omitempty"` // for a link: its second region
	Delay     int64        `json:"delay_ms,omitempty"`
	For       int64        `json:"for_ms"`
	Recovery  float64      `json:"recovery_ms"` // the longest wait for an acknowledgement
	Objective int64        `json:"objective_ms"`
	Touched   bool         `json:"touched"` // the clients depended on the part that was cut off
	Held      bool         `json:"held"`
	Regions   []string     `json:"regions"` // names of the entries of account.regions, in the same order
	Account   *soak.Report `json:"account"`
}

// A drill is one invocation.
type drill struct {
	options
	rpc     rpc.OperatorClient
	part    string
	name    string
	other   string     // for a link: its second region
	regions []string   // of the clients
	urls    [][]string // endpoints of their edges
	votes   bool       // the part includes a core node that votes, or the link carries a room's log
	stdout  io.Writer
	began   time.Time
}

// Run runs the command "barrage drill".
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) == 0 || args[0] == "-h" || args[0] == "--help" {
		return &ops.HelpRequested{Text: usage}
	}
	if !slices.Contains([]string{rpc.PartRegion, rpc.PartCore, rpc.PartEdge, rpc.PartPartition, rpc.PartSlow}, args[0]) {
		return ops.Usagef("drill %s: use region, core or edge, or partition or slow", args[0])
	}
	d := &drill{part: args[0], stdout: stdout, began: time.Now()}
	d.options = options{Options: operator.Defaults(), For: 10 * time.Second, Recovery: 10 * time.Second, Clients: 2}
	names := []string{"NAME"}
	if d.ofLink() {
		names = []string{"REGION", "REGION"}
	}
	form := fmt.Sprintf("drill %s %s [flags]", d.part, strings.Join(names, " "))
	rest, err := ops.Flags(form, &d.options, args[1:])
	switch {
	case err != nil:
		return err
	case len(rest) != len(names):
		return ops.Usagef("usage: barrage %s", form)
	case d.part == rpc.PartSlow:
		d.Delay = cmp.Or(d.Delay, defaultDelay)
	case d.Delay != 0:
		return ops.Usagef("--delay is only for barrage drill slow")
	}
	if d.name = rest[0]; d.ofLink() {
		d.other = rest[1]
	}
	conn, err := d.Dial(stderr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	d.rpc = rpc.NewOperatorClient(conn)
	return d.run(ctx)
}

func (d *drill) ofLink() bool { return rpc.IsLinkDrill(&rpc.Drill{Part: d.part}) }

func (d *drill) run(ctx context.Context) error {
	if err := d.prepare(ctx); err != nil {
		return err
	}
	cfg := soak.Config{
		Regions: d.urls, Clients: d.Clients, Rate: min(float64(rate*d.Clients*len(d.urls)), maxRate),
		Room: "drill-" + rand.Text()[:6] + "-", Duration: beforeOutage + d.For + afterOutage,
	}
	var err error
	if cfg.Tokens, err = soak.NewIssuer(soak.TokenFlags{Key: d.Key, KeyID: d.KeyID, Rooms: cfg.Room + "*"}); err != nil {
		return err
	}
	if d.CA != "" {
		roots, err := pki.LoadRoots(d.CA)
		if err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
		cfg.TLS = &tls.Config{RootCAs: roots}
	}
	talking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	account, err := soak.Run(talking, cfg, func() {
		if err := d.cut(talking); err != nil {
			stop(err)
		}
	})
	if ctx.Err() != nil {
		return errors.New("interrupted; the processes return to the network by themselves")
	}
	if err != nil {
		return fmt.Errorf("the clients cannot connect to the edges; set other URLs with --edges: %w", err)
	}
	if err := context.Cause(talking); err != nil { // core has refused
		return err
	}
	if err := d.awaitNodes(ctx); err != nil {
		return err
	}
	return d.judge(account)
}

// prepare finds the part to cut off, and the endpoints for the clients. It refuses to
// work on a cluster that already has a problem.
func (d *drill) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	st, err := d.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return fmt.Errorf("ask core node %s: %w", d.Server, err)
	}
	if missing := st.GetUnreachable(); len(missing) > 0 {
		return fmt.Errorf("%s cannot be reached: end this fault before you start a drill; see barrage core status", strings.Join(missing, ", "))
	}
	if err := d.known(st.GetState()); err != nil {
		return err
	}
	d.votes = d.hitsVoter(st) || d.hitsReplication(st)
	found := map[string][]string{}
	for _, e := range d.Edges {
		region, url, ok := strings.Cut(e, "=")
		if !ok {
			return ops.Usagef("--edges %s: use REGION=URL", e)
		}
		found[region] = append(found[region], url)
	}
	state := st.GetState()
	var gone []string // URLs of the edge that will be cut off
	for _, e := range state.GetEdges() {
		if d.part == rpc.PartEdge && e.GetName() == d.name {
			gone = e.GetEndpoints()
		}
		if len(d.Edges) > 0 || e.GetDraining() || !rpc.InActiveRegion(state, e.GetRegion()) {
			continue
		}
		if balanced := rpc.RegionOf(state, e.GetRegion()).GetEndpoints(); len(balanced) > 0 {
			found[e.GetRegion()] = balanced
		} else {
			found[e.GetRegion()] = append(found[e.GetRegion()], e.GetEndpoints()...)
		}
	}
	for region, urls := range found {
		urls = slices.DeleteFunc(slices.Clone(urls), transport.OverUDP) // not every network allows UDP
		// Clients connect to the first URL. Put those of the edge that will be cut off first, so
		// that the clients notice the outage.
		slices.SortStableFunc(urls, func(a, b string) int {
			return cmp.Compare(min(slices.Index(gone, b), 0), min(slices.Index(gone, a), 0))
		})
		if len(urls) > 0 {
			d.regions = append(d.regions, region)
			found[region] = urls
		}
	}
	slices.Sort(d.regions)
	for _, region := range d.regions {
		d.urls = append(d.urls, found[region])
	}
	if len(d.urls) == 0 {
		return errors.New("no edge is attached to core, so the clients cannot connect")
	}
	return nil
}

// known returns an error that lists the existing names if there is no part with this
// name.
func (d *drill) known(state *rpc.ControlState) error {
	var names []string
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
	kind, wanted := d.part, []string{d.name}
	if d.ofLink() {
		kind, wanted = rpc.PartRegion, append(wanted, d.other)
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			return ops.Usagef("there is no %s %q; there are: %s", kind, name, operator.Printable(strings.Join(names, ", ")))
		}
	}
	return nil
}

// cut starts the outage after the clients have exchanged messages for a while.
func (d *drill) cut(ctx context.Context) error {
	d.say("%d clients exchange messages in %s", d.Clients*len(d.urls), strings.Join(d.regions, ", "))
	if !pause(ctx, beforeOutage) {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	res, err := d.rpc.StartDrill(asking, &rpc.PutDrill{Drill: &rpc.Drill{
		Part: d.part, Name: d.name, Other: d.other, ForMs: uint32(d.For.Milliseconds()), DelayMs: uint32(d.Delay.Milliseconds()), Reason: d.Reason,
	}})
	if err != nil {
		return fmt.Errorf("begin the drill: %w", err)
	}
	if err := res.Err(); err != nil {
		return err
	}
	switch name, other := operator.Printable(d.name), operator.Printable(d.other); d.part {
	case rpc.PartPartition:
		d.say("the link between %s and %s is cut for %v, and returns by itself", name, other, d.For)
	case rpc.PartSlow:
		d.say("round trips between %s and %s take %v longer for %v", name, other, d.Delay, d.For)
	default:
		d.say("%s %s leaves the network for %v, and returns by itself", d.part, name, d.For)
	}
	return nil
}

// awaitNodes waits until every node answers again.
func (d *drill) awaitNodes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	for {
		asking, stop := context.WithTimeout(ctx, d.Timeout)
		st, err := d.rpc.ClusterStatus(asking, &rpc.StatusRequest{})
		stop()
		if err == nil && len(st.GetUnreachable()) == 0 {
			d.say("every core node answers again")
			return nil
		}
		if pause(ctx, checkEvery) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%w: core node %s does not answer, %v later: %w", ErrMissed, d.Server, returnTimeout, err)
		}
		return fmt.Errorf("%w: %s cannot be reached, %v later; see barrage core status", ErrMissed, strings.Join(st.GetUnreachable(), ", "), returnTimeout)
	}
}

func (d *drill) judge(account *soak.Report) error {
	r := report{
		Part: d.part, Name: d.name, Other: d.other, Delay: d.Delay.Milliseconds(), For: d.For.Milliseconds(), Recovery: account.Max, Objective: d.Recovery.Milliseconds(),
		Touched: d.touched(account), Regions: d.regions, Account: account,
	}
	r.Held = r.Touched && r.Recovery <= float64(r.Objective) && len(account.Errors)+len(account.Broken) == 0
	if err := d.print(&r); err != nil {
		return err
	}
	if r.Held {
		return nil
	}
	why := append(slices.Clone(account.Broken), account.Errors...)
	if r.Recovery > float64(r.Objective) {
		why = append(why, fmt.Sprintf("a client waited %s for an acknowledgement; the objective is %v", seconds(r.Recovery), d.Recovery))
	}
	if !r.Touched {
		why = append(why, d.untouched())
	}
	return fmt.Errorf("%w: %s", ErrMissed, strings.Join(why, "\n"))
}

func (d *drill) print(r *report) error {
	if d.JSON {
		return ops.WriteJSON(d.stdout, r)
	}
	w := tabwriter.NewWriter(d.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nclients of\tacknowledged\tlongest silence")
	for i, region := range r.Account.Regions {
		fmt.Fprintf(w, "%s\t%d\t%s\n", operator.Printable(r.Regions[i]), region.Acknowledged, seconds(region.Silence))
	}
	fmt.Fprintf(w, "\n%d sent, %d acknowledged, %d delivered; %d promises broken, %d errors\n", r.Account.Sent, r.Account.Acknowledged, r.Account.Delivered, len(r.Account.Broken), len(r.Account.Errors))
	if r.Touched {
		fmt.Fprintf(w, "recovered after %s; the objective is %v\n", seconds(r.Recovery), d.Recovery)
	} else {
		fmt.Fprintln(w, "the outage touched none of the clients")
	}
	return w.Flush()
}

func seconds(ms float64) string { return fmt.Sprintf("%.1f s", ms/1000) }

// say reports the progress to the user.
func (d *drill) say(format string, args ...any) {
	if !d.JSON {
		_, _ = fmt.Fprintf(d.stdout, "%5.1fs  %s\n", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...)) // the drill continues even if its output cannot be written
	}
}

// pause returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
