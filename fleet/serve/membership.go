package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// refreshEvery is the longest time between two checks of the certificates.
	refreshEvery = 10 * time.Minute
	// followPeersEvery is how often an edge machine compares its saved peers with the cluster's state.
	followPeersEvery = time.Second
	// followCAsEvery is how long a machine may take to follow a step of the replacement of the CA.
	followCAsEvery = 5 * time.Second
)

// A membership keeps a machine's keys, certificates and list of peers current. It alone writes machineFile.
type membership struct {
	parts
	life      time.Duration // lifetime of its certificates; an edge derives it from the one that core offers
	tokenKeys *tokenkey.Store
	core      rpc.OperatorClient // on a core machine, set before run
	addresses *addressbook.Book  // on a core machine, nil until its node has started

	forCommands []string // what the local context has

	ca     atomic.Pointer[pki.CA] // that a core machine's certificates are from
	issued time.Time              // of those certificates
}

// prepare creates or fetches what the parts need to start.
func (ms *membership) prepare(ctx context.Context) error {
	if err := ms.m.save(); err != nil {
		return err
	}

	var err error
	switch {
	case ms.m.Stage == stageJoining:
		err = inSection("join", ms.join(ctx))
	case ms.m.Stage != stageDone:
		err = createKeys(ms.m, ms.cfg.TokenAlgorithm)
	case ms.m.Role == pki.Edge && ms.remaining(pki.Edge) <= 0:
		err = inSection("renew the expired certificate", ms.renewEdge(ctx))
	}
	if err != nil || ms.m.Role == pki.Edge {
		return err
	}

	// A core machine issues its own certificates at every start, without checking that it is still a member: if all
	// machines were off, there is no quorum to ask yet. That is safe, because core rejects a removed node anyway.
	return errors.Join(ms.renewCore(nil), ms.writeLocalContext())
}

// writeLocalContext tells the commands on a core machine where the core nodes are. They need the other machines while
// this one is stopped, and cannot consult its address book.
func (ms *membership) writeLocalContext() error {
	servers := ms.cores()
	if ms.addresses != nil {
		for _, address := range ms.addresses.Expand(ms.m.Peers) {
			if !slices.Contains(servers, address) {
				servers = append(servers, address)
			}
		}
	}
	if slices.Equal(servers, ms.forCommands) {
		return nil
	}

	if err := cli.WriteLocalContext(ms.m.dir, servers); err != nil {
		return err
	}
	ms.forCommands = servers
	return nil
}

func (ms *membership) join(ctx context.Context) error {
	key, err := stack.EnsureKey(ms.m.path(machineKey))
	if err != nil {
		return err
	}

	var accessSettings access.Set
	if !ms.cfg.JoinForce {
		if accessSettings, err = ms.comparedSettings(); err != nil {
			return err
		}
	}
	grant, err := enroll.Client{Name: ms.m.Name, Key: key, Overrides: ms.cfg.Core.Dial}.Join(ctx, ms.cfg.Join, accessSettings)
	if err != nil {
		return err
	}

	if err := checkNoOtherKeys(ms.m, grant.Keys); err != nil {
		return err
	}
	if err := errors.Join(writeKeys(ms.m, grant.Keys, keyFiles(ms.m.Role)...), grant.Edge.Write(ms.m.certificateDir(pki.Edge))); err != nil {
		return err
	}

	ms.m.Peers = grant.Cores
	return ms.finish()
}

// finish records that the first start is complete.
func (ms *membership) finish() error {
	ms.m.Stage = stageDone
	return ms.m.save()
}

// remaining returns for how long a certificate is still valid; 0 if it is missing, expired or half written.
func (ms *membership) remaining(role pki.Role) time.Duration {
	credentials, err := pki.Load(ms.m.certificateDir(role), nil)
	if err != nil {
		return 0
	}
	return time.Until(credentials.Expires())
}

// renewalDue reports whether a third of a certificate's lifetime has passed.
func (ms *membership) renewalDue(role pki.Role) bool { return ms.remaining(role) < ms.life*2/3 }

// renewCore issues the certificates of a core machine at its start, when they are due, and when its CAs have changed. It also does
// while core takes them for those of a removed edge with the same name, as after a restore. state is nil at the start.
func (ms *membership) renewCore(state *rpc.ControlState) error {
	ca, err := pki.LoadCA(ms.m.path(keysDir))
	if err != nil {
		return err
	}

	// The edge comes last, because the machine reports that one's CAs for all.
	roles := []pki.Role{pki.Core, pki.Federation, pki.Operator, pki.Edge}
	previous := ms.ca.Load()
	hasSameCAs := previous != nil && bytes.Equal(previous.CertPEM(), ca.CertPEM())
	if hasSameCAs && !slices.ContainsFunc(roles, ms.renewalDue) && !port.EdgeRemoved(state, ms.m.Name, ms.issued) {
		return nil
	}

	issued := time.Now()
	for _, role := range roles {
		certificate, err := ca.Issue(role, ms.m.Name, nil, ms.life)
		if err != nil {
			return err
		}
		if err := certificate.Overwrite(ms.m.certificateDir(role)); err != nil {
			return err
		}
	}

	ms.ca.Store(ca)
	ms.issued = issued
	return ms.writeOperatorFiles(ms.life)
}

// enrollment returns what an edge machine needs to ask a core machine.
func (ms *membership) enrollment() (enroll.Client, enroll.Pins, error) {
	key, err := stack.ReadKey(ms.m.path(machineKey))
	if err != nil {
		return enroll.Client{}, nil, err
	}
	ca, err := os.ReadFile(ms.m.keyPath(pki.FileCA))
	return enroll.Client{Name: ms.m.Name, Key: key}, enroll.PinsOf(ca), err
}

// renewEdge asks a core machine for the public keys, the peers and a certificate.
func (ms *membership) renewEdge(ctx context.Context) error {
	client, pins, err := ms.enrollment()
	if err != nil {
		return err
	}

	grant, err := client.Renew(ctx, ms.addresses.Expand(ms.m.Peers), pins)
	if err != nil {
		return err
	}
	offered, err := grant.Edge.Credentials()
	if err != nil {
		return fmt.Errorf("%w; check this machine's clock", err)
	}

	ms.life = max(time.Until(offered.Expires()), minCertificateLife)
	if ms.renewalDue(pki.Edge) || !bytes.Equal(grant.Edge.CA, ms.m.edgeCAs()) {
		err = grant.Edge.Overwrite(ms.m.certificateDir(pki.Edge))
	}

	// These keys have no version, so they count only until the first rotation.
	err = errors.Join(err, ms.tokenKeys.Adopt(tokenkey.Keys{Public: grant.Keys[tokensPublic]}))
	return errors.Join(err, writeKeys(ms.m, grant.Keys, pki.FileCA, stack.FilterPublic), ms.setPeers(grant.Cores))
}

func (ms *membership) setPeers(addresses []string) error {
	if ms.m.Role == pki.Core {
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == ms.advertisedCore() })
	}
	if slices.Equal(addresses, ms.m.Peers) {
		return nil
	}

	// Change a copy, so that the next call tries again if a file cannot be written.
	next := ms.parts
	next.m.Peers = addresses
	if err := next.m.save(); err != nil {
		return err
	}

	ms.parts = next
	return nil
}

// run refreshes the membership until ctx ends. node is nil on an edge machine, which uses edgeState instead.
func (ms *membership) run(ctx context.Context, node *core.Core, edgeState func() *rpc.ControlState, problem *lastError, log *slog.Logger) {
	if node != nil {
		ms.addresses = node.Addresses()
		defer func() { problem.set(ms.writeLocalContext(), log) }()
	}

	for {
		var err error
		var changed <-chan struct{}
		if node == nil {
			err = ms.renewEdge(ctx)
		} else {
			var state *rpc.ControlState
			state, changed = node.State()
			err = ms.refreshCore(ctx, state)
		}
		if ctx.Err() != nil {
			return
		}

		wait := min(ms.life/10, refreshEvery)
		if err != nil {
			wait = min(wait, 30*time.Second)
		}
		problem.set(inSection("the certificates between machines cannot be renewed", err), log)
		if node == nil {
			ms.followPeers(ctx, edgeState, wait)
			continue
		}

		select {
		case <-time.After(min(wait, followCAsEvery)):
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// followPeers keeps an edge machine's saved peers current for a while. Otherwise a restart soon after the core machines
// have got new addresses would find none of them. It returns early when the cluster's CAs have changed.
func (ms *membership) followPeers(ctx context.Context, state func() *rpc.ControlState, duration time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()

	checkCAs := time.NewTicker(followCAsEvery)
	defer checkCAs.Stop()

	for ctx.Err() == nil {
		select {
		case <-checkCAs.C:
			if ms.hasOutdatedCAs(ctx) {
				cancel()
			}
		case <-time.After(followPeersEvery):
		case <-ctx.Done(): // check once more, because the machine may be stopping
		}
		if addresses := enroll.Addresses(state()); len(addresses) > 0 {
			_ = ms.setPeers(addresses) // the next renewal reports a lasting error
		}
	}
}

// hasOutdatedCAs reports whether a core machine has other CAs than this edge machine. Unlike a renewal, it causes no log entry.
func (ms *membership) hasOutdatedCAs(ctx context.Context) bool {
	client, pins, err := ms.enrollment()
	if err != nil {
		return false // the next renewal reports it
	}

	offered := client.CAs(ctx, ms.addresses.Expand(ms.m.Peers), pins)
	return offered != nil && !bytes.Equal(offered, ms.m.edgeCAs())
}

// refreshCore renews a core machine's certificates and list of peers, if the cluster lists it as a member.
// Otherwise it renews nothing, and reports an error once a renewal is due.
func (ms *membership) refreshCore(ctx context.Context, state *rpc.ControlState) error {
	if rpc.NodeNamed(state.GetNodes(), ms.m.Name) != nil {
		return errors.Join(switchCA(ctx, ms.m, ms.core), ms.renewCore(state), ms.setPeers(enroll.Addresses(state)), ms.writeLocalContext())
	}
	if ms.renewalDue(pki.Core) {
		return errors.New("this machine is not a member; see barrage core status on another one")
	}
	return nil
}
