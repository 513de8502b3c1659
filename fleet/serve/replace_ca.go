package serve

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// switchWithin is how long machines that all have the new CA may take to report certificates from it. An edge machine follows a core
// machine twice, a core machine reads its files twice, and each step must be reported.
const switchWithin = 4*followCAsEvery + 2*problem.ReportEvery

// giveNewCA is the way forward on a machine that trusts a newer CA, but lacks its key. There is no way back, because the
// other machines may be switching to that CA.
const giveNewCA = "run barrage serve replace-ca with the new CA's directory; a replacement cannot be cancelled, " +
	"so if that CA is lost or wrong, create another, and give it to every core machine"

type replaceCAOptions struct {
	operator.Options `yaml:",inline"`

	Finish bool `yaml:"finish" help:"trust only the CA that the certificates are from"`
}

// A caReplacement is one run of "barrage serve replace-ca". It changes the files of this machine, and the server follows them.
type caReplacement struct {
	operator.Call

	m       machine
	current *pki.CA
}

type caView struct {
	CA      string   `json:"ca"`
	Removed []string `json:"removed,omitempty"`
}

func replaceCA(ctx context.Context, c operator.Call, o *replaceCAOptions) (err error) {
	if o.Finish == (len(c.Args) > 0) {
		return ops.Usagef("give either the directory of the new CA, or --finish")
	}

	r := caReplacement{Call: c, m: machine{dir: filepath.Join(o.TLS, "..")}}
	if r.current, err = pki.LoadCA(r.m.path(keysDir)); err != nil {
		return notOnCoreMachine(err)
	}
	if o.Finish {
		return r.finish(ctx)
	}
	return r.begin(ctx, c.Args[0])
}

// begin makes this machine trust a new CA, and leaves the switch to the server.
func (r caReplacement) begin(ctx context.Context, dir string) error {
	next, err := r.loadNew(dir)
	if err != nil {
		return err
	}
	status, err := r.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if err := requireLevel(status, addition.LevelReplaceCA, "replacing the CA"); err != nil {
		return err
	}

	view := caView{CA: fingerprintCA(next)}
	if view.CA == fingerprintCA(r.current) {
		// A CA that was given by mistake must not take its place later.
		if err := os.RemoveAll(r.m.keyPath(nextCAKey)); err != nil {
			return err
		}

		nextStep := "run barrage serve replace-ca --finish on every core machine"
		if r.current.Superseded() {
			nextStep = giveNewCA
		}
		return r.Printf(view, "the certificates of this machine are from the CA %s already\nnext: %s", view.CA, nextStep)
	}

	_, separate := machinesLacking(status, access.TrustedCAs, view.CA)
	if err := r.confirmSeparate(ctx, separate, "both CAs in ca.crt"); err != nil {
		return err
	}
	if err := r.storeNext(next); err != nil {
		return err
	}
	return r.Printf(view, "this machine trusts the new CA %s, and gets certificates from it when all machines do\n"+
		"next: give the same directory to every other core machine, and then run barrage serve replace-ca --finish on each", view.CA)
}

func (r caReplacement) loadNew(dir string) (*pki.CA, error) {
	remedy := fmt.Sprintf("create one with barrage cert init --dir DIR --cluster %s, and copy it to every core machine", r.current.Cluster())

	next, err := pki.LoadCA(dir)
	if err != nil {
		return nil, ops.Usagef("%w; %s", err, remedy)
	}
	if next.Cluster() != r.current.Cluster() {
		return nil, ops.Usagef("the CA in %s is for the cluster %s; %s", dir, next.Cluster(), remedy)
	}
	if next.OlderThan(r.current) {
		return nil, ops.Usagef("the CA in %s is older than the present one, so it may have been withdrawn; %s", dir, remedy)
	}
	return next, nil
}

// storeNext only adds to ca.crt, because the server may be switching to a CA that was given before.
func (r caReplacement) storeNext(next *pki.CA) error {
	key, err := next.KeyPEM()
	if err != nil {
		return err
	}

	trusted := r.current.CertPEM()
	if !slices.Contains(fingerprintCAs(trusted), fingerprintCA(next)) {
		trusted = append(trusted, firstPEM(next.CertPEM())...)
	}
	if err := r.writeKeyFile(pki.FileCA, trusted); err != nil {
		return err
	}
	return r.writeKeyFile(nextCAKey, key)
}

func (r caReplacement) writeKeyFile(name string, content []byte) error {
	return errors.Join(durable.Write(r.m.keyPath(name), 0o600, content), returnToOwner(r.m.dir))
}

// finish ends this machine's trust in all other CAs, once no machine has a certificate from them.
func (r caReplacement) finish(ctx context.Context) error {
	if len(fingerprintCAs(r.current.CertPEM())) == 1 {
		view := caView{CA: fingerprintCA(r.current)}
		return r.Printf(view, "nothing was changed, because this machine trusts only the CA %s\nto replace it, run barrage serve replace-ca DIR first", view.CA)
	}

	wanted, separate, err := r.awaitSwitch(ctx)
	if err != nil {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	if err := r.confirmSeparate(ctx, separate, "a certificate from the new CA"); err != nil {
		return err
	}
	if err := r.writeKeyFile(pki.FileCA, firstPEM(wanted.CertPEM())); err != nil {
		return err
	}

	fingerprints := fingerprintCAs(wanted.CertPEM())
	view := caView{CA: fingerprints[0], Removed: fingerprints[1:]}
	return r.Printf(view, "within %s, this machine no longer trusts %s\nnext: do the same on every other core machine, and replace your copy of %s",
		followCAsEvery, strings.Join(view.Removed, ", "), r.m.path(keysDir))
}

// awaitSwitch returns this machine's newest CA as soon as all machines have certificates from it.
func (r caReplacement) awaitSwitch(ctx context.Context) (wanted *pki.CA, separate []string, err error) {
	// The server moves the next key to the current one, so read them in that order.
	if wanted, err = r.m.loadNextCA(); wanted == nil && err == nil {
		wanted, err = pki.LoadCA(r.m.path(keysDir))
	}
	if err != nil {
		return nil, nil, err
	}
	if wanted.Superseded() { // a machine that joins during a replacement gets both certificates, but only the old key
		return nil, nil, errors.New("this machine has not been given the new CA; " + giveNewCA)
	}

	ctx, cancel := context.WithTimeout(ctx, switchWithin)
	defer cancel()

	fingerprint := fingerprintCA(wanted)
	status, err := awaitStatus(ctx, r.Core, func(status *rpc.ClusterStatusResponse) error { return checkCAInUse(status, fingerprint) })
	if err != nil {
		return nil, nil, err
	}

	_, separate = machinesLacking(status, access.IssuingCA, fingerprint)
	return wanted, separate, nil
}

// checkCAInUse returns an error unless all machines have certificates from a CA.
func checkCAInUse(status *rpc.ClusterStatusResponse, fingerprint string) error {
	lacking, _ := machinesLacking(status, access.IssuingCA, fingerprint)
	if len(lacking) == 0 {
		return nil
	}

	if distrusting, _ := machinesLacking(status, access.TrustedCAs, fingerprint); len(distrusting) > 0 {
		lacking = distrusting // the others wait for these
	}
	return fmt.Errorf("the CA %s is not in use on %s; run barrage serve replace-ca with its directory on every core machine, "+
		"and start or remove the machines that are down", fingerprint, operator.Printable(strings.Join(lacking, ", ")))
}

// confirmSeparate names the edges whose files only the operator can change.
func (r caReplacement) confirmSeparate(ctx context.Context, names []string, need string) error {
	if len(names) == 0 {
		return nil
	}

	r.Warnf("edges that run without barrage serve are locked out unless they have %s: %s", need, operator.Printable(strings.Join(names, ", ")))
	if !r.Interactive() {
		return nil
	}
	return inSection("nothing was changed", r.Confirm(ctx, "Do they have that?"))
}

// firstPEM returns the first block of a CA's CertPEM, which is its own certificate.
func firstPEM(certificates []byte) []byte {
	block, _ := pem.Decode(certificates)
	return pem.EncodeToMemory(block)
}
