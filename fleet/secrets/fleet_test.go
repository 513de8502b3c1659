package secrets

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

var fleetHolders = []pki.Identity{{Role: pki.Federation, Name: "federation"}, {Role: pki.Core, Name: "core-eu-1-0"}}

// issuedByHand returns a cluster whose federation has a certificate with a name of the operator's choice.
func issuedByHand(t *testing.T) (memory, *pki.CA) {
	t.Helper()
	ca, err := pki.NewCA("live", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := ca.Issue(pki.Federation, "office", nil, 200*day)
	if err != nil {
		t.Fatal(err)
	}
	return memory{"federation-tls": newSecret("federation-tls", entries{pki.FileCA: c.CA, pki.FileCert: c.Cert, pki.FileKey: c.Key})}, ca
}

func TestFleetCertificatesStayValidAndKeepTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, ca := issuedByHand(t)
		writes := 0
		for month := range 24 {
			written, err := Renew(t.Context(), m, ca, fleetHolders, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			writes += len(written)
			time.Sleep(30 * day)
			for secret, want := range map[string]string{"federation-tls": "federation/office", "core-eu-1-0-tls": "core/core-eu-1-0"} {
				c, err := (&pki.Certificate{CA: ca.CertPEM(), Cert: m[secret].Data[pki.FileCert], Key: m[secret].Data[pki.FileKey]}).Credentials()
				if err != nil || c.Identity().String() != "spiffe://barrage/live/"+want {
					t.Fatalf("month %d: %s is no valid certificate of %s: %v", month, secret, want, err)
				}
			}
		}
		if writes != 6 {
			t.Errorf("%d writes; want three of each certificate", writes)
		}
	})
}

func TestRenewReportsSecretsOfOthersAndContinues(t *testing.T) {
	other, _ := issuedByHand(t)
	flux := map[string]string{"kustomize.toolkit.fluxcd.io/name": "barrage-secrets"}
	for want, change := range map[string]func(*corev1.Secret){
		"annotate secret federation-tls": func(s *corev1.Secret) { s.Labels = flux },
		"different authorities":          func(s *corev1.Secret) { s.Data = other[s.Name].Data },
		"the ExternalSecret vault": func(s *corev1.Secret) {
			s.OwnerReferences = []metav1.OwnerReference{{Kind: "ExternalSecret", Name: "vault", Controller: new(true)}}
		},
		"<nil>": func(s *corev1.Secret) {
			s.Labels, s.Annotations = flux, map[string]string{"kustomize.toolkit.fluxcd.io/reconcile": "disabled"}
		},
	} {
		m, ca := issuedByHand(t)
		change(m["federation-tls"])
		written, err := Renew(t.Context(), m, ca, fleetHolders, time.Now())
		if !strings.Contains(fmt.Sprint(err), want) || fmt.Sprint(written) != "[core-eu-1-0-tls]" {
			t.Errorf("wrote %v: %v; want %s", written, err, want)
		}
	}
}
