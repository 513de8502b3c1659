package core_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// Open connections outlive a certificate, so the node works until it needs a new one.
func TestStatusNamesCertificateThatExpires(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	dir := t.TempDir()
	issue := func(ttl time.Duration) {
		cert, err := c.ca.Issue(pki.Core, "n2", nil, ttl)
		if err == nil {
			err = cert.Write(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	issue(time.Hour)
	creds, err := pki.Load(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	n := &node{cfg: c.config(2), credentials: creds}
	c.nodes = append(c.nodes, n)
	c.start(n)
	c.ready(n)
	shows := func(want string) {
		t.Helper()
		await.Success(t, "the status shows the state of the certificate", func() error {
			_, row, _ := strings.Cut(c.command(c.nodes[0], "status"), "\nn2 ")
			row, _, _ = strings.Cut(row, "\n")
			if row == "" || strings.Contains(row, "not reachable") || !strings.Contains(row, want) || want == "" && strings.Contains(row, "certificate") {
				return fmt.Errorf("the row of n2 is %q, want %q", row, want)
			}
			return nil
		})
	}
	replace := func(ttl time.Duration) string {
		t.Helper()
		before := creds.Expires()
		eventually(t, "the node takes the certificate", func() bool { // it refuses one that has expired meanwhile
			issue(ttl)
			creds.Reload()
			return !creds.Expires().Equal(before)
		})
		return creds.Expires().UTC().Format(time.RFC3339)
	}
	shows("")
	shows("its certificate expires at " + replace(5*time.Minute))
	shows("its certificate expired at " + replace(2*time.Second))
	st, err := c.operator(c.nodes[0]).ClusterStatus(t.Context(), &rpc.StatusRequest{})
	if err != nil || !slices.ContainsFunc(st.GetNodes(), (*rpc.NodeStatus).GetCertificateExpired) {
		t.Errorf("no node reports an expired certificate: %v, %v", st, err)
	}

	replace(time.Hour)
	shows("")
}
