package bootstrap

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/token"
)

// keyPlaceholder stands for the key of users' tokens in the output of barrage fleet init.
const keyPlaceholder = "replace this by tokens.pub.pem"

var errOneBranch = errors.New("this fleet runs from one branch, so nothing was changed; run barrage fleet migrate and git pull first, see docs/guide/upgrading.md#give-a-fleet-a-controller")

// A fleetFile is the user's file, with the keys that bootstrap adds.
type fleetFile struct {
	original, text []byte
	added          []string // the keys

	given    *spec.Fleet // the original, which may be incomplete
	fleet    *spec.Fleet
	rendered render.Files
}

// complete adds what a fleet file needs, and validates the result. It adds the private keys to the folder.
// A fleet that runs gets only what its controller needs.
func complete(name string, original []byte, keys *keyFolder, sourceBranch string, isNew bool) (*fleetFile, error) {
	given, err := spec.Decode(name, original)
	if err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	if given.Has("git.branch") && given.Git.SourceBranch == "" {
		return nil, ops.Usagef("%w", given.Errorf("git.branch", "bootstrap needs two branches: for a new fleet, name yours in git.source_branch instead; for a running one, run barrage fleet migrate"))
	}
	if len(given.Clusters()) == 0 {
		_, err := spec.Parse(name, original)
		return nil, &ops.UsageError{Err: err}
	}

	e := newEditor(name, original)
	if isNew {
		e.add("git.source_branch", sourceBranch)
		e.add("git.branch", "rendered")
		e.add("git.secret", "fleet-git")
		e.add("secrets.certificates", spec.ByJob)
		if err := addSigningKeys(e, given, keys); err != nil {
			return nil, err
		}
	}
	if err := addController(e, given, keys, isNew); err != nil {
		return nil, err
	}
	if e.err != nil {
		return nil, &ops.UsageError{Err: e.err}
	}

	file := &fleetFile{original: original, text: original, added: e.added, given: given}
	if len(e.added) > 0 {
		file.text = e.text()
	}
	if err := file.render(name); err != nil {
		return nil, &ops.UsageError{Err: e.inOriginal(err)}
	}

	for i, warning := range file.fleet.Warnings {
		file.fleet.Warnings[i] = e.inOriginal(warning)
	}
	return file, nil
}

func (file *fleetFile) render(name string) (err error) {
	if file.fleet, err = spec.Parse(name, file.text); err != nil {
		return err
	}
	components, err := controller.Validate(file.fleet)
	if err != nil {
		return err
	}
	file.rendered, err = render.Render(file.fleet, components)
	return err
}

// addsBranches reports whether the original has only one branch.
func (file *fleetFile) addsBranches() bool { return file.given.Git.SourceBranch == "" }

// checkURLHasNoToken returns an error if git.url may contain a token, as in https://TOKEN@host/fleet.git.
// Nobody can tell a token from a user name, so both are refused. A fleet that runs cannot change its URL, and is not checked.
func checkURLHasNoToken(f *spec.Fleet) error {
	if !f.Git.HasHTTPUser() {
		return nil
	}
	return &ops.UsageError{Err: f.Errorf("git.url", "the part before @ may be a token, and this file goes into Git; remove that part, and set GIT_USER and GIT_TOKEN instead")}
}

// hasVerifier reports whether a process is told how to verify tokens.
func hasVerifier(t spec.Tokens, p spec.Process) bool {
	return len(t.Keys) > 0 || t.JWKS != "" || len(t.Issuers) > 0 || p.Config["auth"] != nil
}

// addSigningKeys adds the keys for users' tokens, operators' tokens and word lists, unless the file has others.
func addSigningKeys(e *editor, given *spec.Fleet, keys *keyFolder) error {
	if bytes.Contains(e.text(), []byte(keyPlaceholder)) {
		key, err := keys.publicKey(tokensKey)
		if err != nil {
			return err
		}
		if key.Algorithm != token.EdDSA {
			return fmt.Errorf("%s is a key for %s; remove the example under edge.keys, so that it can be added", keys.path(tokensKey), key.Algorithm)
		}
		block, _ := pem.Decode([]byte(key.PEM))
		e.replace("edge.keys", keyPlaceholder, base64.StdEncoding.EncodeToString(block.Bytes))
	} else if !hasVerifier(given.Edge.Tokens, given.Edge.Process) {
		if err := addKey(e, "edge.keys", keys, tokensKey); err != nil {
			return err
		}
	}

	if given.Federation.Replicas > 0 && !hasVerifier(given.Federation.Tokens, given.Federation.Process) {
		if err := addKey(e, "federation.keys", keys, adminKey); err != nil {
			return err
		}
	}

	if !given.Has("edge.filter_keys") {
		key, err := keys.publicKey(filterKey)
		if err != nil {
			return err
		}
		e.add("edge.filter_keys", []string{key.PEM})
	}
	return nil
}

func addKey(e *editor, at string, keys *keyFolder, file string) error {
	key, err := keys.publicKey(file)
	if err == nil {
		e.add(at, []map[string]string{{"algorithm": key.Algorithm, "pem": key.PEM}})
	}
	return err
}

func addController(e *editor, given *spec.Fleet, keys *keyFolder, isNew bool) error {
	needsTestCertificate := given.Edge.TLS && given.Secrets.PublicIssuer == "" && !keys.has(publicCert)
	if isNew && needsTestCertificate && !keys.has(publicCA) {
		ca, err := keys.authority(given.Name)
		if err != nil {
			return err
		}
		keys.add(publicCA, ca.CertPEM())
	}

	if isNew || given.Controller.Cluster == "" {
		e.add("controller.cluster", given.Clusters()[0].Name)
		e.add("controller.git_secret", "controller-git")
		if keys.has(publicCA) {
			e.add("controller.ca_secret", "controller-ca")
		}
	}

	if given.HasCanaries() && len(given.Controller.CanaryKeys) == 0 {
		return addKey(e, "controller.canary_keys", keys, canaryKey)
	}
	return nil
}
