package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// These are in core's directory, because they describe one cluster.
	peerSettingsFile = coreDir + "/peer-settings.json"
	levelHoldFile    = coreDir + "/level-hold" // core's level_hold

	refreshPeersEvery = 2 * problem.ReportEvery
	// maxPruneHold is how long pruning may wait for another machine before that is a problem. A rolling upgrade is much shorter.
	maxPruneHold = time.Hour
)

// A settingsAsker returns what the core machines at some addresses have heard of the named ones. It leaves out those that do not respond.
type settingsAsker func(ctx context.Context, addresses, names []string) ([]map[string]enroll.HeardSettings, error)

// A peerWatch remembers the settings of the other core machines, also across a restart.
type peerWatch struct {
	// Set by newPeerWatch, never changed.
	parts
	own access.Set
	log *slog.Logger

	// Set before the first refresh.
	core      rpc.OperatorClient
	askOthers settingsAsker

	// known is replaced, and never changed. Other machines read it without mu, because they may be holding theirs.
	known atomic.Pointer[peers]

	mu    sync.Mutex // is held during a refresh
	saved []byte     // the content of peerSettingsFile
}

// newPeerWatch loads what the machine knew before its start, and passes it on to the commands.
func newPeerWatch(p parts, own access.Set, log *slog.Logger) (*peerWatch, error) {
	w := &peerWatch{parts: p, own: own, log: log}

	var known peers
	text, err := os.ReadFile(w.m.path(peerSettingsFile))
	if err == nil {
		err = json.Unmarshal(text, &known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the settings of the other machines; asking them again", "file", w.m.path(peerSettingsFile), "error", err)
	}

	w.known.Store(&known)
	return w, w.writeMachineSettings(known.recipients(own))
}

// heard returns what this machine knows of the settings of another one.
func (w *peerWatch) heard(name string) enroll.HeardSettings {
	return (*w.known.Load())[name].HeardSettings
}

// run refreshes the settings until ctx ends. It sets pruneHeld while pruning has waited for another machine for too long.
func (w *peerWatch) run(ctx context.Context, pruneHeld *lastError) {
	prunes := w.cfg.Backup.To != "" && w.cfg.Backup.Keep > 0
	lastAgreed := time.Now()

	for {
		others, err := w.refresh(ctx)
		hold := others.checkPrune(w.own)
		switch {
		case err != nil:
			w.log.Debug("cannot refresh the settings of the other machines", "error", err)
		case hold == nil || !prunes:
			lastAgreed = time.Now()
			pruneHeld.set(nil, w.log)
		case time.Since(lastAgreed) >= maxPruneHold:
			pruneHeld.set(fmt.Errorf("old backups pile up in %s, because %w", w.cfg.Backup.To, hold), w.log)
		}

		if !sleep(ctx, refreshPeersEvery) {
			return
		}
	}
}

// refresh returns the other core machines as they are now.
func (w *peerWatch) refresh(ctx context.Context) (peers, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, problem.ReportStale)
	defer cancel()
	status, err := w.core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}
	if len(status.GetState().GetNodes()) == 0 {
		return nil, errors.New("this machine does not know its cluster yet")
	}

	known := w.known.Load().update(status, w.m.Name)
	catchUpErr := w.catchUp(ctx, known, status.GetState())
	w.known.Store(&known)

	// A full disk must not stop the backups.
	if err := w.save(known); err != nil {
		w.log.Warn("cannot save the settings of the other machines; retrying", "error", err)
	}
	return known, catchUpErr
}

// catchUp asks the other machines about those that are silent, whose settings may have changed while this one was down.
// A machine reports only to a cluster with a quorum, so one in any majority has heard it.
func (w *peerWatch) catchUp(ctx context.Context, known peers, state *rpc.ControlState) error {
	silent := known.silent(state.GetVersion())
	if len(silent) == 0 {
		return nil
	}

	var addresses []string
	voters := 0
	for _, node := range state.GetNodes() {
		if node.GetVoter() {
			voters++
		}
		if !node.GetRemoved() && rpc.NodeName(node.GetId()) != w.m.Name {
			addresses = append(addresses, node.GetAddress())
		}
	}

	responses, err := w.askOthers(ctx, addresses, silent)
	if err != nil {
		return err
	}
	for _, heard := range responses {
		known.learn(heard)
	}
	if len(responses) < voters/2 { // this machine counts too
		return fmt.Errorf("%w, and too few machines respond that may know them", errPeerNotHeard)
	}
	return nil
}

// save writes the files that follow from the known settings, if those have changed. Caller holds mu.
func (w *peerWatch) save(known peers) error {
	text, _ := json.Marshal(known) // texts never fail
	if bytes.Equal(text, w.saved) {
		return nil
	}

	err := errors.Join(
		durable.Write(w.m.path(peerSettingsFile), 0o600, text),
		durable.Write(w.m.path(levelHoldFile), 0o600, []byte(known.levelHold(w.own))),
		w.writeMachineSettings(known.recipients(w.own)),
	)
	if err == nil {
		w.saved = text
	}
	return err
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
