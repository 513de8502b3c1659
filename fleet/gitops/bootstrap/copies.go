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

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// Names of Secrets that the manifests fix.
const (
	webhooksSecret    = "federation-webhooks"
	certificateSecret = "edge-public-tls"
	canarySecret      = "controller-canary"
	signerSecret      = "controller-signer"
	signersSecret     = "controller-signers"
)

// copies lists the Secrets with private keys, and their files in the key folder. Each entry is named like its file.
var copies = map[string][]string{
	spec.CASecret:  {caKey, caCert},
	webhooksSecret: {webhooksKey},
	canarySecret:   {canaryKey},
	signerSecret:   {signerKey},
}

// copyFor returns the data of one of the Secrets in copies.
func (k *keyFolder) copyFor(secret string) entries {
	data := entries{}
	for _, file := range copies[secret] {
		data[path.Base(file)] = k.files[file]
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

			for _, file := range copies[name] {
				switch content := stored[path.Base(file)]; {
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
			k.dir, list(slices.Compact(slices.Sorted(slices.Values(lost)))), tokensKey, adminKey, filterKey)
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
