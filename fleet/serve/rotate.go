package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/token"
)

// oldKeyQuietAfter is how long after its last token a key counts as out of use.
const oldKeyQuietAfter = 5 * time.Minute

type rotateOptions struct {
	operator.Options `yaml:",inline"`

	Finish  bool `yaml:"finish" help:"remove all keys but the new one"`
	Force   bool `yaml:"force" help:"finish although that may lock your back end out, because the old key has leaked"`
	Console bool `yaml:"console" help:"replace the key for console links and admin tokens instead"`

	TokenAlgorithm string `yaml:"token_algorithm" value:"NAME" help:"algorithm of the new key, EdDSA or ES256; empty: that of the old one"`
}

func (o rotateOptions) Validate() error {
	switch {
	case o.Force && (!o.Finish || o.Console):
		return errors.New("--force has an effect only with --finish, and without --console")
	case o.TokenAlgorithm != "" && (o.Finish || o.Console):
		return errors.New("--token-algorithm has no effect with --finish or --console")
	}
	return errors.Join(tokenkey.CheckAlgorithm(o.TokenAlgorithm), o.Options.Validate())
}

// A rotation is one run of "barrage serve rotate-key". The server on this machine changes the files, and the other
// machines copy them.
type rotation struct {
	operator.Call

	purpose     tokenkey.Purpose
	algorithm   string // of the new key; may be empty
	keysDir     string
	server      string
	pins        enroll.Pins
	credentials *pki.Credentials
}

type rotationView struct {
	KeyFile   string   `json:"key_file"`
	Algorithm string   `json:"algorithm"` // of that key
	Accepted  []string `json:"accepted"`
	Removed   []string `json:"removed,omitempty"`
	Repeated  bool     `json:"repeated,omitempty"` // an earlier call has taken this step
	Absent    []string `json:"absent,omitempty"`   // machines that do not serve
}

func rotateKey(ctx context.Context, c operator.Call, o *rotateOptions) error {
	r := rotation{Call: c, purpose: tokenkey.Chat, algorithm: o.TokenAlgorithm, keysDir: filepath.Join(o.TLS, "..", keysDir)}
	r.server, _, _ = strings.Cut(o.Server, ",") // this machine is the first

	ca, err := os.ReadFile(filepath.Join(r.keysDir, pki.FileCA))
	if err != nil {
		return notOnCoreMachine(err)
	}
	r.pins = enroll.PinsOf(ca)
	if r.credentials, err = pki.Load(o.TLS, nil); err != nil {
		return err
	}

	switch {
	case o.Console:
		r.purpose = tokenkey.Admin
		return consoleRotation{r}.run(ctx, o.Finish)
	case o.Finish:
		return r.finish(ctx, o.Force)
	}
	return r.begin(ctx)
}

// begin makes all edges accept a new key, and only then makes it the one that signs.
func (r rotation) begin(ctx context.Context) error {
	// Machines that cannot report their keys cannot copy them either.
	status, err := r.await(ctx, "no keys are reported by %s; upgrade all machines, or check barrage status", func(access.Edge) bool { return false })
	if err != nil {
		return err
	}

	// A machine of an older release could not start with such a key.
	if r.algorithm == token.ES256 {
		if err := requireLevel(status, addition.LevelTokenAlgorithms, "--token-algorithm "+r.algorithm); err != nil {
			return err
		}
	}

	before, err := r.step(ctx, "")
	if err != nil {
		return err
	}
	usesOurKeys := func(edge access.Edge) bool { return acceptsAny(edge, before.Accepted...) }
	if !slices.ContainsFunc(access.Edges(status), usesOurKeys) {
		return fmt.Errorf("no edge uses %s; if you have set auth, rotate your own keys instead", filepath.Join(r.keysDir, tokensPublic))
	}

	view, err := r.step(ctx, tokenkey.Add)
	if err != nil {
		return err
	}
	newKey := view.Accepted[len(view.Accepted)-1]
	status, err = r.await(ctx, "the new key is not accepted yet on %s; "+copyByHand, func(edge access.Edge) bool { return usesOurKeys(edge) && !acceptsAny(edge, newKey) })
	if err != nil {
		return err
	}

	if view, err = r.step(ctx, tokenkey.Switch); err != nil {
		return err
	}
	view.Absent = r.warnOfAbsent(status)
	view.Repeated = slices.Equal(view.Accepted, before.Accepted)
	r.warnIfOpenAlready(view)
	if oldKeys := view.Accepted[:len(view.Accepted)-1]; len(oldKeys) > 1 {
		r.Warnf("--finish will remove all of these keys from %s: %s; to keep one, put it into a file of its own, and name both files in auth.keys",
			tokensPublic, strings.Join(oldKeys, ", "))
	}
	return r.Printf(view, "the edges accept both the old key and the new key %s (%s)\nnext: give %s to your back end, and then run barrage serve rotate-key --finish",
		newKey, view.Algorithm, view.KeyFile)
}

// finish removes the old keys. With force it does not wait for the edges first, because a key may have leaked.
func (r rotation) finish(ctx context.Context, force bool) error {
	before, err := r.keysOf(ctx, r.server, "")
	if err != nil {
		return err
	}
	if !force {
		if err := r.checkUsers(ctx, before); err != nil {
			return err
		}
	}

	view, err := r.step(ctx, tokenkey.Remove)
	if err != nil {
		return err
	}
	status, err := r.await(ctx, "the old key may still be accepted on %s; "+copyByHand, func(edge access.Edge) bool { return acceptsAny(edge, view.Removed...) })
	if err != nil {
		return err
	}

	view.Absent = r.warnOfAbsent(status)
	if !hasSeveral(before) {
		return r.printNotOpen(view, before)
	}
	return r.Printf(view, "the edges no longer accept %s\nnext: replace your copy of %s, because a restore with the old copy would accept it again", strings.Join(view.Removed, ", "), r.keysDir)
}

func hasSeveral(keys tokenkey.Keys) bool {
	accepted, _ := keys.Fingerprints() // a step reports a damaged file
	return len(accepted) > 1
}

func (r rotation) warnIfOpenAlready(view rotationView) {
	if view.Repeated {
		r.Warnf("this rotation was already open, so no further key was created; if its new key has leaked too, finish it, and begin another")
	}
}

// printNotOpen reports a repeated --finish. It must not look like the end of a key that has just leaked.
func (r rotation) printNotOpen(view rotationView, keys tokenkey.Keys) error {
	view.Repeated = true
	return r.Printf(view, "nothing was changed, because the last rotation ended at %s; the key %s is still accepted\nto replace that key, run %s first",
		human.Time(time.UnixMilli(keys.Version)), strings.Join(view.Accepted, ", "), r.purpose.RotateCommand())
}

// checkUsers returns an error if the end of an open rotation could lock a back end out.
func (r rotation) checkUsers(ctx context.Context, keys tokenkey.Keys) error {
	if !hasSeveral(keys) {
		return nil
	}
	if keys.Open() == nil { // edges report on keys only during a rotation
		return fmt.Errorf("nothing was removed: %s has several keys, but no rotation is open; begin one without --finish, or add --force", tokensPublic)
	}

	// The first token of the new key may not be reported yet.
	deadline := time.Now().Add(problem.ReportEvery + time.Second)
	for {
		status, err := r.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}

		_, newKey := access.RotationUsage(access.Edges(status))
		if !newKey.First.IsZero() || time.Now().After(deadline) || !sleep(ctx, checkEdgesEvery) {
			return r.judgeUsage(ctx, status)
		}
	}
}

func (r rotation) judgeUsage(ctx context.Context, status *rpc.ClusterStatusResponse) error {
	oldKeys, newKey := access.RotationUsage(access.Edges(status))
	if newKey.First.IsZero() {
		if err := r.checkSwitched(); err != nil {
			return inSection("nothing was removed", err)
		}
	}
	if err := checkKeyUsage(oldKeys, newKey, time.Now()); err != nil {
		return fmt.Errorf("nothing was removed: %w; if the old key has leaked, add --force", err)
	}

	// The edges cannot tell a quiet back end from one that has switched, so a person decides.
	var doubts []string
	if oldKeys.Connections > 0 || time.Since(oldKeys.Last) < oldKeyQuietAfter {
		doubts = append(doubts, "the old key "+oldKeys.String())
	}
	for _, m := range machinesOf(status.GetState()) {
		if !m.Serving {
			doubts = append(doubts, operator.Printable(m.Name)+" cannot tell who has used the old key there")
		}
	}
	for _, doubt := range doubts {
		r.Warnf("%s", doubt)
	}

	if len(doubts) == 0 || !r.Interactive() {
		return nil
	}
	return inSection("nothing was removed", r.Confirm(ctx, "Does every server of your back end sign with the new key?"))
}

// checkSwitched returns an error if there is no new key to give to a back end. It reads the files, because the server sends
// operators no private key.
func (r rotation) checkSwitched() error {
	keys, err := tokenkey.NewStore(r.keysDir, r.purpose, true).Read()
	if err != nil || keys.HasSwitched() {
		return err
	}
	return fmt.Errorf("%s still has the old key, so the rotation may have been interrupted; repeat %s without --finish",
		filepath.Join(r.keysDir, r.purpose.PrivateFile()), r.purpose.RotateCommand())
}

// checkKeyUsage returns an error unless the edges have seen the back end switch to the new key.
func checkKeyUsage(oldKeys, newKey access.Usage, now time.Time) error {
	switch {
	case len(newKey.Fingerprints) == 0:
		return errors.New("no edge reports who uses the keys; upgrade all machines, and check barrage status")
	case newKey.First.IsZero():
		return fmt.Errorf("the new key %s, while the old key %s; give the new one to your back end first", newKey, oldKeys)
	case oldKeys.Last.After(newKey.First) && now.Sub(oldKeys.Last) < oldKeyQuietAfter:
		// One token of the new key proves little. It may be a test, or come from only one of several servers.
		return fmt.Errorf("the old key %s; give the new one to all servers of your back end, and try again when the old one has been unused for %s",
			oldKeys, human.Duration(oldKeyQuietAfter))
	}
	return nil
}

const copyByHand = "check the log there, or for an edge without barrage serve, copy " + tokensPublic + " and send SIGHUP"

// step lets the server take a step, if one is given, and returns its keys.
func (r rotation) step(ctx context.Context, step tokenkey.Step) (rotationView, error) {
	keys, err := r.keysOf(ctx, r.server, step)
	if err != nil {
		return rotationView{}, err
	}
	accepted, err := keys.Fingerprints()
	return rotationView{KeyFile: filepath.Join(r.keysDir, r.purpose.PrivateFile()), Algorithm: keys.Algorithm(), Accepted: accepted, Removed: keys.Removed}, err
}

func (r rotation) keysOf(ctx context.Context, server string, step tokenkey.Step) (tokenkey.Keys, error) {
	keys, err := enroll.TokenKeys(ctx, server, r.pins, r.credentials, enroll.KeysRequest{Purpose: r.purpose, Step: step, Algorithm: r.algorithm})
	return keys, inSection("the server at "+server, err)
}

// await waits until all attached edges report their keys, and none is behind. complaint is the format of the
// error, for the names of those that are.
func (r rotation) await(ctx context.Context, complaint string, isBehind func(access.Edge) bool) (*rpc.ClusterStatusResponse, error) {
	return awaitStatus(ctx, r.Core, func(status *rpc.ClusterStatusResponse) error {
		edges := access.Edges(status)
		behind := slices.DeleteFunc(slices.Clone(edges), func(edge access.Edge) bool { return edge.Set != nil && !isBehind(edge) })
		switch {
		case len(edges) == 0:
			return errors.New("no edge is attached to core; check barrage status")
		case len(behind) > 0:
			return fmt.Errorf(complaint, access.Names(behind))
		}
		return nil
	})
}

// warnOfAbsent returns the names of the machines that do not serve.
func (r rotation) warnOfAbsent(status *rpc.ClusterStatusResponse) (names []string) {
	for _, m := range machinesOf(status.GetState()) {
		if !m.Serving {
			names = append(names, m.Name)
			r.Warnf("%s is not serving; it gets the keys when it reaches a core machine", operator.Printable(m.Name))
		}
	}
	return names
}

func acceptsAny(edge access.Edge, fingerprints ...string) bool {
	return slices.ContainsFunc(edge.Set[access.TokenKeys], func(value string) bool {
		fingerprint, _, _ := strings.Cut(value, "@") // the key's id follows
		return slices.Contains(fingerprints, fingerprint)
	})
}
