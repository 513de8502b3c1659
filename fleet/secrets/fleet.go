package secrets

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// Renew creates or renews the certificates of one cluster of a fleet, each in the Secret NAME-tls,
// and returns the names of those that it has written. A problem with one does not let the others expire.
func Renew(ctx context.Context, store Store, ca *pki.CA, holders []pki.Identity, now time.Time) ([]string, error) {
	written := []string{}
	renew := func(id pki.Identity) error {
		present, err := store.Get(ctx, id.Name+"-tls")
		if err != nil {
			return err
		}
		if err := checkUnmanaged(present); err != nil {
			return err
		}

		due, err := holder{id.Role, id.Name, present}.renewed(ca, spec.CASecret, newSecret, now)
		if err != nil || due == nil {
			return err
		}
		if err := store.Put(ctx, due); err != nil {
			return err
		}
		written = append(written, due.Name)
		return nil
	}

	var errs []error
	for _, id := range holders {
		errs = append(errs, renew(id))
	}
	return written, errors.Join(errs...)
}

// checkUnmanaged refuses a Secret whose source would undo a renewal. It does so long before one is due.
func checkUnmanaged(s *corev1.Secret) error {
	const reconcile = "kustomize.toolkit.fluxcd.io/reconcile"
	if s == nil {
		return nil
	}

	if owner := metav1.GetControllerOf(s); owner != nil {
		return fmt.Errorf("the Secret %s belongs to the %s %s, which would undo its renewal; delete that object with --cascade=orphan", s.Name, owner.Kind, owner.Name)
	}
	if s.Labels["kustomize.toolkit.fluxcd.io/name"] != "" && s.Annotations[reconcile] != "disabled" {
		return fmt.Errorf("the Secret %s comes from Git, so Flux would undo its renewal; run kubectl -n %s annotate secret %[1]s %[3]s=disabled, and then delete its file", s.Name, s.Namespace, reconcile)
	}
	return nil
}
