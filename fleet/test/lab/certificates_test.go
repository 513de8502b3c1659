//go:build linux

package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// renews gives a core node a certificate that is due, and runs the CronJob as the guide says.
func (f *fleet) renews() {
	f.commands = readTutorial(f.t, "../../../docs/guide/certificates.md")
	f.issueByHand("core", "core-eu-1-0", "1000h")
	f.awaitCertificate("the node uses the certificate that is due", func(days float64) bool { return days < 50 })
	if out := f.follow("Automatic renewal"); !strings.Contains(out, "written now: core-eu-1-0-tls\n") {
		f.t.Errorf("the job said: %s", out)
	}
	f.awaitRenewal()
	for account, secret := range map[string]string{"barrage:certificates": "edge-public-tls", "default:default": "ca"} {
		if out, _ := f.try("kubectl --context eu-1 -n barrage auth can-i get secret/" + secret + " --as system:serviceaccount:" + account); !strings.HasPrefix(out, "no") {
			f.t.Errorf("may %s read the Secret %s? %s", account, secret, out)
		}
	}
}

func (f *fleet) issueByHand(role, name, ttl string) {
	f.t.Helper()
	f.sh(fmt.Sprintf(`barrage cert issue --dir ../keys/pki --role %s --name %s --ttl %s --out ../keys/%[2]s
kubectl -n barrage --context eu-1 create secret generic %[2]s-tls --from-file=../keys/%[2]s --dry-run=client -o yaml |
  kubectl --context eu-1 apply --server-side --force-conflicts -f -`, role, name, ttl))
}

func (f *fleet) awaitRenewal() {
	f.t.Helper()
	f.awaitCertificate("the node uses a renewed certificate", func(days float64) bool { return days > 360 })
}

var certificateExpiry = regexp.MustCompile(`(?m)^barrage_certificate_expires_timestamp_seconds\S* (\S+)`)

// awaitCertificate waits until the remaining life of the certificate that eu's core node uses fits.
func (f *fleet) awaitCertificate(what string, fits func(days float64) bool) {
	f.t.Helper()
	// A change of the pod makes the kubelet refresh its volumes now.
	f.kubectl("eu", "", "-n", "barrage", "annotate", "--overwrite", "pod", "core-eu-1-0", "lab.barrage.im/awaits="+what)
	ops := f.forward("kubectl --context eu-1 -n barrage port-forward core-eu-1-0 :8090")
	f.within(3*time.Minute, what, func() bool {
		found := certificateExpiry.FindStringSubmatch(f.sh("curl -fsS http://" + ops + "/metrics | grep ^barrage_certificate"))
		if found == nil {
			return false
		}
		at, err := strconv.ParseFloat(found[1], 64)
		return err == nil && fits(time.Until(time.Unix(int64(at), 0)).Hours()/24)
	})
}
