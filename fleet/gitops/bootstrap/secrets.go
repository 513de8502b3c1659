package bootstrap

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/check"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/secrets"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// A recipe says how to make a Secret.
type recipe struct {
	kind       string // the value of Options.Replace that replaces it; empty: it is never replaced
	secretType corev1.SecretType
	// data returns its entries, or nil if only the user knows them. present are the ones that it has, or nil.
	data func(present entries) (entries, error)
}

// A secretPlanner plans the Secrets of one cluster.
type secretPlanner struct {
	*logins
	fleet   *spec.Fleet
	keys    *keyFolder
	cluster *cluster
}

// planSecrets adds the steps that create the Secrets which the manifests use, and replace those that the user has named.
func planSecrets(ctx context.Context, p *Plan, file *fleetFile, keys *keyFolder, l *logins) error {
	f := file.fleet
	if f.Git.Signers != "" {
		if err := checkSigner(ctx, f, keys, l.clusters); err != nil {
			return err
		}
	}
	sync := file.rendered[l.clusters[0].folder()+"/flux-system/gotk-sync.yaml"]
	if l.push[gitrepo.AppKeyEntry] != nil && l.read == nil && f.Git.Secret != "" && !bytes.Contains(sync, []byte("provider: github")) {
		return errors.New("for a GitHub App, Flux needs this in the fleet file: patches: [{target: {kind: GitRepository}, patch: {spec: {provider: github}}}]")
	}

	// The controller's cluster comes last. If a replacement is interrupted, its Secret still shows which credentials are the old ones.
	homeLast := slices.Clone(l.clusters)
	slices.SortStableFunc(homeLast, func(a, b *cluster) int {
		return rank(a.Name == f.Controller.Cluster) - rank(b.Name == f.Controller.Cluster)
	})

	replaceable := map[string]bool{}
	for _, c := range homeLast {
		needed, err := check.NeededSecrets(f, file.rendered, c.Name)
		if err != nil {
			return err
		}
		s := &secretPlanner{logins: l, fleet: f, keys: keys, cluster: c}
		if err := s.addSteps(ctx, needed, replaceable); err != nil {
			return err
		}
	}

	for _, kind := range l.Replace {
		if !replaceable[kind] && p.obstacle == nil {
			p.notef("--replace %s has no effect: the fleet file uses no such Secret", kind)
		}
	}
	return nil
}

// checkSigner returns an error if Flux would reject the commits that the folder's key signs.
func checkSigner(ctx context.Context, f *spec.Fleet, keys *keyFolder, all clusters) error {
	public, err := keys.commitSigner()
	if err != nil {
		return err
	}

	trusted, err := all.find(ctx, inFlux, f.Git.Signers)
	isListed := slices.ContainsFunc(slices.Collect(maps.Values(trusted)), func(entry []byte) bool { return bytes.Contains(entry, bytes.TrimSpace(public)) })
	if trusted != nil && !isListed {
		return fmt.Errorf("the Secret %s does not list the key %s, so Flux would reject its commits; restore the key from your backup, or add its public half to that Secret in every cluster", f.Git.Signers, keys.path(signerKey))
	}
	return err
}

// addSteps plans the needed Secrets, each named NAMESPACE/NAME. It records the kinds that it has seen.
func (s *secretPlanner) addSteps(ctx context.Context, needed []string, kinds map[string]bool) error {
	var created, replaced []*corev1.Secret
	var unknown []string
	recipes := s.recipes(ctx)
	for _, id := range needed {
		namespace, name, _ := strings.Cut(id, "/")
		present, err := s.cluster.secret(ctx, namespace, name)
		if err != nil {
			return err
		}

		r, isKnown := recipes[id]
		kinds[r.kind] = true
		var data entries
		switch {
		case name == render.KubeconfigSecret:
			continue // it has its own step
		case present == nil && len(s.clusters) < len(s.fleet.Clusters()):
			continue // a cluster that was left out may have the only copy of its key
		case present != nil && !s.replaces(r.kind):
			s.noteDifference(r, present)
			continue
		case present != nil:
			data, err = r.data(present.Data)
		case isKnown:
			data, err = r.data(nil)
		}

		switch {
		case err != nil:
			return fmt.Errorf("%s: the Secret %s: %w", s.cluster.Name, name, err)
		case present == nil && data == nil:
			unknown = append(unknown, id)
		case present == nil:
			created = append(created, &corev1.Secret{
				TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Type: r.secretType, Data: data,
			})
		case data == nil || sameData(data, present.Data):
			// It has been replaced already.
		case metav1.GetControllerOf(present) != nil || present.Labels["kustomize.toolkit.fluxcd.io/name"] != "":
			return fmt.Errorf("%s: the Secret %s comes from Git or from an operator, which would undo a replacement; change it there", s.cluster.Name, name)
		default:
			present.Data = data
			replaced = append(replaced, present)
		}
	}

	s.addStep("create", created)
	s.addStep("replace", replaced)
	return s.reportUnknown(unknown)
}

func (s *secretPlanner) addStep(verb string, all []*corev1.Secret) {
	if len(all) == 0 {
		return
	}

	// Flux's come first, for the same reason for which the controller's cluster comes last.
	c := s.cluster
	slices.SortStableFunc(all, func(a, b *corev1.Secret) int {
		return rank(a.Namespace == c.namespace) - rank(b.Namespace == c.namespace)
	})
	var names []string
	for _, secret := range all {
		names = append(names, secret.Namespace+"/"+secret.Name)
	}

	s.plan.stepf(func(ctx context.Context) error {
		for _, secret := range all {
			err := c.ensureNamespace(ctx, secret.Namespace)
			if err == nil {
				err = secrets.In(c.client, secret.Namespace).Put(ctx, secret)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", c.Name, err)
			}
		}
		if c.started {
			c.refetch(ctx)
			c.remountController(ctx)
		}
		return nil
	}, "%s: %s the Secrets %s", c.Name, verb, list(names))
}

func rank(isLater bool) int {
	if isLater {
		return 1
	}
	return 0
}

// reportUnknown reports the missing Secrets that only the user can make. They keep a new cluster from starting.
func (s *secretPlanner) reportUnknown(names []string) error {
	switch {
	case len(names) == 0:
	case s.cluster.started || s.fleet.Secrets.Decryption != "":
		s.plan.notef("%s lacks Secrets that only you can provide: %s", s.cluster.Name, list(names))
	default:
		return fmt.Errorf("%s lacks Secrets that only you can provide: %s; create them with their namespace, and run the command again", s.cluster.Name, list(names))
	}
	return nil
}

// noteDifference tells the user if the folder has files that a Secret which stays does not have.
func (s *secretPlanner) noteDifference(r recipe, present *corev1.Secret) {
	switch present.Name {
	case certificateSecret:
		if own := s.keys.files[publicCert]; own != nil && !bytes.Equal(own, present.Data[corev1.TLSCertKey]) {
			s.plan.notef("the edges keep their certificate, which differs from %s; to change it, add --replace %s", s.keys.path(publicCert), r.kind)
		} else if isIssuedBy(present.Data[corev1.TLSCertKey], s.keys.files[caCert]) {
			s.noteTestCertificate()
		}
	case signersSecret:
		if !sameData(s.keys.below(signersDir), present.Data) {
			s.plan.notef("the controller keeps its signers, which differ from %s; to change them, add --replace %s", s.keys.path(signersDir), r.kind)
		}
	}
}

func (s *secretPlanner) noteTestCertificate() {
	s.plan.notef("the edges use a TEST certificate, which browsers do not trust: put yours into %s, and run the command with --replace certificate", s.keys.path("public"))
}

// recipes returns the Secrets that bootstrap can make, by NAMESPACE/NAME.
func (s *secretPlanner) recipes(ctx context.Context) map[string]recipe {
	f := s.fleet
	ours := f.Namespace + "/"
	flux := s.cluster.Flux.Namespace + "/"
	fixed := func(data entries) func(entries) (entries, error) {
		return func(entries) (entries, error) { return data, nil }
	}
	registry := recipe{replaceRegistry, corev1.SecretTypeDockerConfigJson, fixed(s.registry)}

	return map[string]recipe{
		ours + spec.CASecret:     {data: s.authority(spec.CASecret)},
		ours + issuerSecret:      {secretType: corev1.SecretTypeTLS, data: s.authority(issuerSecret)},
		ours + webhooksSecret:    {data: s.webhooks},
		ours + certificateSecret: {replaceCertificate, corev1.SecretTypeTLS, s.certificate},
		ours + f.Flux.Pull:       registry,

		ours + canarySecret:           {data: s.canary},
		ours + signerSecret:           {data: fixed(s.keys.copyFor(signerSecret))},
		ours + signersSecret:          {kind: replaceSigners, data: fixed(s.keys.below(signersDir))},
		ours + f.Controller.CASecret:  {kind: replaceCertificate, data: s.publicAuthority},
		ours + f.Controller.GitSecret: {kind: replaceGit, data: fixed(s.push)},

		flux + f.Flux.Pull:    registry,
		flux + f.Git.Secret:   {kind: replaceGit, data: func(present entries) (entries, error) { return s.forFlux(ctx, f, s.cluster.Name, present) }},
		flux + f.Git.Signers:  {data: func(entries) (entries, error) { return s.fluxSigners(ctx) }},
		flux + f.Flux.Webhook: {data: fixed(entries{"token": []byte(rand.Text())})},
	}
}

// authority returns the function that makes a Secret with the fleet's CA.
func (s *secretPlanner) authority(secret string) func(entries) (entries, error) {
	return func(entries) (entries, error) {
		_, err := s.keys.authority(s.fleet.Name)
		return s.keys.copyFor(secret), err
	}
}

func (s *secretPlanner) webhooks(entries) (entries, error) {
	secret, _, err := token.NewKey(token.HS256)
	s.keys.add(webhooksKey, secret)
	return s.keys.copyFor(webhooksSecret), err
}

func (s *secretPlanner) canary(entries) (entries, error) {
	if !s.keys.signsFor(canaryKey, s.fleet.Controller.CanaryKeys) {
		return nil, fmt.Errorf("%s is missing, or is none of controller.canary_keys; correct --keys, or remove canary_keys to get a new key", s.keys.path(canaryKey))
	}
	return s.keys.copyFor(canarySecret), nil
}

// fluxSigners returns the keys that Flux trusts: those of the other clusters, or else only the folder's.
func (s *secretPlanner) fluxSigners(ctx context.Context) (entries, error) {
	if stored, err := s.clusters.find(ctx, inFlux, s.fleet.Git.Signers); stored != nil || err != nil {
		return stored, err
	}
	public, err := s.keys.commitSigner()
	return entries{"fleet.sshpub": public}, err
}

// publicAuthority returns the CAs that the controller trusts. Those that the user has added stay.
func (s *secretPlanner) publicAuthority(present entries) (entries, error) {
	if !s.keys.has(publicCA) {
		return present, nil
	}
	data := entries{}
	maps.Copy(data, present)
	data[pki.FileCA] = s.keys.files[publicCA]
	return data, nil
}
