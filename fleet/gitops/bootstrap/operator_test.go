package bootstrap

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

func TestOperatorsCertificateIsRenewedWithItsKey(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		role        pki.Role
		life        time.Duration
		fromOtherCA bool
		wantRenewal bool
		wantText    string // in the notes or the error
	}{
		"expired":         {role: pki.Operator, life: -time.Minute, wantRenewal: true},
		"nearly expired":  {role: pki.Operator, life: 119 * day, wantRenewal: true},
		"not due":         {role: pki.Operator, life: 121 * day},
		"from another CA": {role: pki.Operator, life: day, fromOtherCA: true, wantText: "cannot renew it"},
		"of an edge":      {role: pki.Edge, life: day, wantText: "is no operator"},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := t.TempDir()
			ca, err := pki.NewCA("live", time.Now())
			check(err)
			check(ca.Write(filepath.Join(dir, "pki")))
			if c.fromOtherCA {
				ca, err = pki.NewCA("live", time.Now())
				check(err)
			}
			before, err := ca.Issue(c.role, "ann", nil, c.life)
			check(err)
			check(before.Write(filepath.Join(dir, operatorDir)))

			keys, err := openKeys(t.Context(), Options{Keys: dir, File: filepath.Join(dir, "fleet.yaml")})
			check(err)
			p := &Plan{}
			planErr := keys.planOperator(p, "live", time.Now())
			keys.planWrites(p, dir)
			for _, step := range p.Steps {
				check(step.do(t.Context()))
			}

			certificate, certificateErr := os.ReadFile(keys.path(operatorCert))
			key, keyErr := os.ReadFile(keys.path(operatorKey))
			check(errors.Join(certificateErr, keyErr))
			if !bytes.Equal(key, before.Key) {
				t.Error("the key was replaced")
			}
			if got := fmt.Sprint(p.Notes, planErr); !strings.Contains(got, c.wantText) {
				t.Errorf("got the notes and the error %s, want %q", got, c.wantText)
			}
			if isRenewed := !bytes.Equal(certificate, before.Cert); isRenewed != c.wantRenewal {
				t.Fatalf("renewed: got %t, want %t", isRenewed, c.wantRenewal)
			}
			if !c.wantRenewal {
				return
			}

			credentials, err := pki.LoadRole(keys.path(operatorDir), pki.Operator, nil)
			check(err)
			if got := credentials.Identity().Name; got != "ann" {
				t.Errorf("got the name %s, want ann", got)
			}
			if left := time.Until(credentials.Expires()); left < 364*day {
				t.Errorf("it is valid for %s, want a year", left)
			}
		})
	}
}
