package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// Names of Secrets that the manifests fix.
const (
	webhooksSecret    = "federation-webhooks"
	certificateSecret = "edge-public-tls"
	canarySecret      = "controller-canary"
	signerSecret      = "controller-signer"
	signersSecret     = "controller-signers"
)

// issuerSecret has the fleet's CA for an Issuer of cert-manager, if one of the fleet file's objects names it.
const issuerSecret = "ca-issuer"

// A copiedFile is a file of the key folder that is an entry of a Secret too.
type copiedFile struct{ file, entry string }

// copies lists the Secrets with private keys, and their files in the key folder.
var copies = map[string][]copiedFile{
	spec.CASecret:  {{caKey, pki.FileCAKey}, {caCert, pki.FileCA}},
	issuerSecret:   {{caKey, corev1.TLSPrivateKeyKey}, {caCert, corev1.TLSCertKey}},
	webhooksSecret: {{webhooksKey, webhooksKey}},
	canarySecret:   {{canaryKey, canaryKey}},
	signerSecret:   {{signerKey, signerKey}},
}

// copyFor returns the data of one of the Secrets in copies.
func (k *keyFolder) copyFor(secret string) entries {
	data := entries{}
	for _, copied := range copies[secret] {
		data[copied.entry] = k.files[copied.file]
	}
	return data
}

// compare returns an error unless the folder has every private key that the clusters have. With mayRecover, it
// takes missing ones from the clusters.
func (k *keyFolder) compare(ctx context.Context, all clusters, f *spec.Fleet, mayRecover bool) error {
	var lost []string
	var mismatches []error
	for _, c := range all {
		for _, name := range slices.Sorted(maps.Keys(copies)) {
			// A cluster from which the controller has moved may have keys that were replaced since.
			isLeftover := strings.HasPrefix(name, "controller-") && c.Name != f.Controller.Cluster
			stored, err := c.data(ctx, f.Namespace, name)
			if err != nil {
				return err
			}

			for _, copied := range copies[name] {
				file := copied.file
				switch content := stored[copied.entry]; {
				case content == nil:
					// There is nothing to compare.
				case !k.has(file) && mayRecover:
					k.add(file, content)
				case !k.has(file):
					lost = append(lost, file)
				case !isLeftover && !bytes.Equal(bytes.TrimSpace(content), bytes.TrimSpace(k.files[file])):
					mismatches = append(mismatches, fmt.Errorf("%s differs from the Secret %s in %s", k.path(file), name, c.Name))
				}
			}
		}
	}

	switch {
	case len(mismatches) > 0:
		return fmt.Errorf("%w\nNothing was changed. Correct --keys, or the cluster's context. If the clusters are right, move these files away, and add --recover-keys. If a Secret is left from another fleet, delete it", errors.Join(mismatches...))
	case len(lost) > 0:
		return fmt.Errorf("the clusters have keys that %s lacks: %s\nNothing was changed. Correct --keys, or restore the folder from your backup. Without a backup, add --recover-keys; that cannot recover %s, %s and %s",
			k.dir, joinNames(slices.Compact(slices.Sorted(slices.Values(lost)))), tokensKey, adminKey, filterKey)
	case mayRecover:
		return k.recoverPublicFiles(ctx, all, f)
	}
	return nil
}

// recoverPublicFiles takes the edges' CA and the keys of the signers from the controller's Secrets.
func (k *keyFolder) recoverPublicFiles(ctx context.Context, all clusters, f *spec.Fleet) error {
	for dir, secret := range map[string]string{path.Dir(publicCA): f.Controller.CASecret, signersDir: signersSecret} {
		stored, err := all.find(ctx, inFleet, secret)
		if err != nil {
			return err
		}
		for entry, content := range stored {
			k.add(dir+"/"+path.Base(entry), content)
		}
	}
	return nil
}
