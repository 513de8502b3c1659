package bootstrap

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/check"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/secrets"
)

// A secretPlanner plans the Secrets of one cluster.
type secretPlanner struct {
	*logins
	fleet    *spec.Fleet
	keys     *keyFolder
	cluster  *cluster
	rendered render.Files
}

// planSecrets adds the steps that create the Secrets which the manifests use, and replace those that the user has named.
func planSecrets(ctx context.Context, p *Plan, file *fleetFile, keys *keyFolder, l *logins) error {
	f := file.fleet
	if f.Git.Signers != "" {
		if err := checkSigner(ctx, f, keys, l.clusters); err != nil {
			return err
		}
	}

	// The controller's cluster comes last. If a replacement is interrupted, its Secret still shows which credentials are the old ones.
	homeLast := moveToEnd(l.clusters, func(c *cluster) bool { return c.Name == f.Controller.Cluster })

	usedKinds := map[string]bool{}
	for _, c := range homeLast {
		needed, err := check.NeededSecrets(f, file.rendered, c.Name)
		if err != nil {
			return err
		}
		s := &secretPlanner{logins: l, fleet: f, keys: keys, cluster: c, rendered: file.rendered}
		if err := s.addSteps(ctx, needed, usedKinds); err != nil {
			return err
		}
	}

	for _, kind := range l.Replace {
		if !usedKinds[kind] && p.obstacle == nil {
			p.notef("--replace %s has no effect: the fleet file uses no such Secret", kind)
		}
	}
	return l.checkFluxRights(ctx, f)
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
	var usersOwn []string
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
		case present != nil && !s.replaces(r.kind) && !r.mustReplace(present):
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
			usersOwn = append(usersOwn, id)
		case present == nil:
			created = append(created, &corev1.Secret{
				TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
				ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
				Type:       r.secretType,
				Data:       data,
			})
		case data == nil || check.SameSecret(data, present.Data):
			// It has been replaced already.
		case isManaged(present):
			return fmt.Errorf("%s: the Secret %s comes from Git or from an operator, which would undo a replacement; change it there", s.cluster.Name, name)
		default:
			present.Data = data
			replaced = append(replaced, present)
		}
	}

	s.addStep("create", created)
	s.addStep("replace", replaced)
	return s.reportUnknown(usersOwn)
}

// isManaged reports whether a Secret comes from Git or from an operator.
func isManaged(secret *corev1.Secret) bool {
	return metav1.GetControllerOf(secret) != nil || secret.Labels[fluxNameLabel] != ""
}

// addStep adds one step that writes all the Secrets. verb is what the plan calls that.
func (s *secretPlanner) addStep(verb string, all []*corev1.Secret) {
	if len(all) == 0 {
		return
	}

	// Flux's come first, for the same reason for which the controller's cluster comes last.
	c := s.cluster
	all = moveToEnd(all, func(secret *corev1.Secret) bool { return secret.Namespace == c.namespace })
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
		if c.hasStarted {
			c.refetch(ctx)
			c.remountController(ctx)
		}
		return nil
	}, "%s: %s the Secrets %s", c.Name, verb, joinNames(names))
}

// moveToEnd returns a copy of a list in which some items come last. Otherwise, the order stays.
func moveToEnd[T any](items []T, comesLast func(T) bool) []T {
	var first, last []T
	for _, item := range items {
		if comesLast(item) {
			last = append(last, item)
		} else {
			first = append(first, item)
		}
	}
	return append(first, last...)
}

// reportUnknown reports the missing Secrets that only the user can make. They keep a new cluster from starting.
func (s *secretPlanner) reportUnknown(names []string) error {
	switch {
	case len(names) == 0:
	case s.cluster.hasStarted || s.fleet.Secrets.Decryption != "":
		s.plan.notef("%s lacks Secrets that only you can provide: %s", s.cluster.Name, joinNames(names))
	default:
		return fmt.Errorf("%s lacks Secrets that only you can provide: %s; create them with their namespace, and run the command again", s.cluster.Name, joinNames(names))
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
		if !check.SameSecret(s.keys.below(signersDir), present.Data) {
			s.plan.notef("the controller keeps its signers, which differ from %s; to change them, add --replace %s", s.keys.path(signersDir), r.kind)
		}
	}
}

func (s *secretPlanner) noteTestCertificate() {
	s.plan.notef("the edges use a TEST certificate, which browsers do not trust: put yours into %s, and run the command with --replace certificate", s.keys.path("public"))
}
