package bootstrap

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// Names in the key folder.
const (
	caCert      = "pki/ca.crt"
	caKey       = "pki/ca.key"
	tokensKey   = "tokens.pem"
	adminKey    = "admin.pem"
	filterKey   = "filter.key"
	canaryKey   = "canary.pem"
	webhooksKey = "webhooks.secret"
	signerKey   = "signer"
	signersDir  = "signers"
	publicCert  = "public/tls.crt"
	publicKey   = "public/tls.key"
	publicCA    = "public/ca.crt"

	operatorDir  = "operator"
	operatorCA   = "operator/ca.crt"
	operatorCert = "operator/tls.crt"
	operatorKey  = "operator/tls.key"
)

// publicHalves names the file beside each private key.
var publicHalves = map[string]string{tokensKey: "tokens.pub.pem", adminKey: "admin.pub.pem", filterKey: "filter.pub", canaryKey: "canary.pub.pem", signerKey: "signer.pub"}

// certificateLife is the default of barrage cert issue.
const certificateLife = 365 * 24 * time.Hour

// entries are the files of a folder, or the data of a Secret.
type entries = map[string][]byte

// A keyFolder has the user's keys. New ones stay in memory until write is called.
type keyFolder struct {
	dir       string
	files     entries
	added     []string          // the files that are not on the disk yet
	renewed   map[string]string // the certificates that are to be overwritten, each with the reason
	fleetRuns bool              // so a missing CA must not be created
}

func openKeys(ctx context.Context, o Options) (*keyFolder, error) {
	k := &keyFolder{dir: realPath(o.Keys), files: entries{}, renewed: map[string]string{}}

	// A tree that ignores the folder is accepted, such as a home directory in Git, unless it has the fleet file.
	root, ignored := gitrepo.WorkTree(ctx, k.dir)
	fleetRoot, fleetIgnored := gitrepo.WorkTree(ctx, realPath(o.File))
	if root != "" && (!ignored || root == fleetRoot && !fleetIgnored) {
		return nil, ops.Usagef("--keys %s is inside the Git work tree %s, where the keys could be committed; choose a folder outside it", o.Keys, root)
	}

	names := slices.Concat(slices.Collect(maps.Keys(publicHalves)), slices.Collect(maps.Values(publicHalves)))
	names = append(names, caCert, caKey, webhooksKey, publicCert, publicKey, publicCA, operatorCA, operatorCert, operatorKey)
	signers, _ := os.ReadDir(k.path(signersDir)) // most fleets have none
	for _, file := range signers {
		names = append(names, signersDir+"/"+file.Name())
	}

	for _, name := range names {
		content, err := os.ReadFile(k.path(name))
		if err == nil {
			k.files[name] = content
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, ops.Usagef("--keys: %w", err)
		}
	}
	return k, nil
}

// realPath returns an absolute path without symbolic links. Its last elements need not exist.
func realPath(name string) string {
	name, _ = filepath.Abs(name) // without a working directory, reading the files fails
	if resolved, err := filepath.EvalSymlinks(name); err == nil || name == filepath.Dir(name) {
		return cmp.Or(resolved, name)
	}
	return filepath.Join(realPath(filepath.Dir(name)), filepath.Base(name))
}

func (k *keyFolder) path(name string) string { return filepath.Join(k.dir, filepath.FromSlash(name)) }

func (k *keyFolder) has(name string) bool {
	_, ok := k.files[name]
	return ok
}

// add adds a file, unless it exists.
func (k *keyFolder) add(name string, content []byte) {
	if !k.has(name) {
		k.files[name] = content
		k.added = append(k.added, name)
	}
}

// renew replaces a certificate.
func (k *keyFolder) renew(name string, certificate []byte, reason string) {
	k.files[name] = certificate
	k.renewed[name] = reason
}

// below returns the files of a subfolder.
func (k *keyFolder) below(dir string) entries {
	found := entries{}
	for name, content := range k.files {
		if path.Dir(name) == dir {
			found[path.Base(name)] = content
		}
	}
	return found
}

// addedNames lists the new keys for people, without their public halves.
func (k *keyFolder) addedNames() []string {
	names := slices.DeleteFunc(slices.Clone(k.added), func(name string) bool { return strings.Contains(name, ".pub") && k.added[0] != name })
	return slices.Sorted(slices.Values(names))
}

// planWrites adds the steps that store the new files and the renewed certificates. dir is the user's name for the folder.
func (k *keyFolder) planWrites(p *Plan, dir string) {
	if len(k.added) > 0 {
		p.stepf(func(context.Context) error { return k.write() }, "create in %s: %s", dir, list(k.addedNames()))
	}

	for _, name := range slices.Sorted(maps.Keys(k.renewed)) {
		overwrite := func(context.Context) error { return durable.Write(k.path(name), 0o600, k.files[name]) }
		p.stepf(overwrite, "renew %s, %s; its key stays", filepath.Join(dir, name), k.renewed[name])
	}
}

// write stores the new files. A new subfolder appears at once, so that no certificate is ever without its key.
func (k *keyFolder) write() error {
	if err := os.MkdirAll(k.dir, 0o700); err != nil {
		return err
	}

	for _, name := range k.added {
		dir := path.Dir(name)
		if _, err := os.Stat(k.path(dir)); errors.Is(err, fs.ErrNotExist) {
			unfinished := k.path(dir + ".new")
			if err := writeFolder(unfinished, k.below(dir)); err != nil {
				return err
			}
			if err := os.Rename(unfinished, k.path(dir)); err != nil {
				return err
			}
		}

		switch present, err := os.ReadFile(k.path(name)); {
		case errors.Is(err, fs.ErrNotExist):
			if err := durable.Write(k.path(name), 0o600, k.files[name]); err != nil {
				return err
			}
		case err != nil || !bytes.Equal(present, k.files[name]):
			return fmt.Errorf("%s has appeared since the plan was made; run the command again", k.path(name))
		}
	}
	return durable.SyncDir(k.dir)
}

func writeFolder(dir string, files entries) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := durable.Write(filepath.Join(dir, name), 0o600, content); err != nil {
			return err
		}
	}
	return nil
}

// readable returns a path at which a subfolder can be read before write is called.
func (k *keyFolder) readable(dir, scratch string) (string, error) {
	unwritten := slices.AppendSeq(slices.Clone(k.added), maps.Keys(k.renewed))
	if !slices.ContainsFunc(unwritten, func(name string) bool { return path.Dir(name) == dir }) {
		return k.path(dir), nil
	}
	return filepath.Join(scratch, dir), writeFolder(filepath.Join(scratch, dir), k.below(dir))
}

// publicKey returns the public half of a signing key. If the folder has neither half, it creates the key.
func (k *keyFolder) publicKey(name string) (spec.Key, error) {
	half := publicHalves[name]
	if !k.has(name) && !k.has(half) {
		private, _, err := token.NewKey(token.EdDSA)
		if err != nil {
			return spec.Key{}, err
		}
		k.add(name, private)
	}

	text := k.files[half] // the private half may be kept elsewhere
	if k.has(name) {
		private, _, err := token.ParsePrivate(k.files[name])
		signer, isPrivate := private.(crypto.Signer)
		if err != nil || !isPrivate {
			return spec.Key{}, fmt.Errorf("%s is not a private key; restore it from your backup", k.path(name))
		}
		der, _ := x509.MarshalPKIXPublicKey(signer.Public()) // ParsePrivate has checked the type
		text = pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
		k.add(half, text)
	}

	for _, algorithm := range []string{token.EdDSA, token.ES256, token.RS256} {
		if _, err := token.ParsePublic(text, algorithm); err == nil {
			return spec.Key{Algorithm: algorithm, PEM: string(text)}, nil
		}
	}
	return spec.Key{}, fmt.Errorf("%s is not a public key; restore it from your backup", k.path(half))
}

// signsFor reports whether the folder has the private half of one of the keys.
func (k *keyFolder) signsFor(name string, accepted []spec.Key) bool {
	private, _, _ := token.ParsePrivate(k.files[name]) // a missing or invalid key matches nothing
	signer, ok := private.(crypto.Signer)
	return ok && slices.ContainsFunc(accepted, func(key spec.Key) bool {
		parsed, _ := token.ParsePublic([]byte(key.PEM), key.Algorithm)
		public, ok := parsed.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
}

// authority returns the fleet's CA. It creates one for a new fleet.
func (k *keyFolder) authority(fleet string) (*pki.CA, error) {
	if !k.has(caCert) && !k.has(caKey) && !k.fleetRuns {
		ca, err := pki.NewCA(fleet, time.Now())
		if err != nil {
			return nil, err
		}
		key, err := ca.KeyPEM()
		k.add(caKey, key)
		k.add(caCert, ca.CertPEM())
		return ca, err
	}

	ca, err := pki.ParseCA(k.files[caCert], k.files[caKey])
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w; restore the fleet's CA from your backup, because a new one would split the fleet", k.path("pki"), err)
	case ca.Cluster() != fleet:
		return nil, fmt.Errorf("%s is the CA of the fleet %s, not of %s; correct --keys, or name in the fleet file", k.path("pki"), ca.Cluster(), fleet)
	}
	return ca, nil
}

// commitSigner returns the public half of the key that signs commits, and creates the key if necessary.
func (k *keyFolder) commitSigner() ([]byte, error) {
	if !k.has(signerKey) {
		_, private, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		block, err := ssh.MarshalPrivateKey(private, "fleet")
		if err != nil {
			return nil, err
		}
		k.add(signerKey, pem.EncodeToMemory(block))
	}

	signer, err := ssh.ParsePrivateKey(k.files[signerKey])
	if err != nil {
		return nil, fmt.Errorf("%s: %w; want a private SSH key without a passphrase", k.path(signerKey), err)
	}
	public := ssh.MarshalAuthorizedKey(signer.PublicKey())
	k.add(publicHalves[signerKey], public)
	k.add(signersDir+"/"+publicHalves[signerKey], public)
	return public, nil
}

func list(names []string) string { return strings.Join(names, ", ") }
