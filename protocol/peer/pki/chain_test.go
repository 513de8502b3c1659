package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

const day = 24 * time.Hour

// testCA returns a CA that is valid for ttl. Without a parent, it is a root.
func testCA(t *testing.T, name string, parent *CA, ttl time.Duration) *CA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return testCAWithKey(t, name, parent, ttl, key)
}

func testCAWithKey(t *testing.T, name string, parent *CA, ttl time.Duration, key *ecdsa.PrivateKey) *CA {
	t.Helper()
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(ttl),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	template.Subject.CommonName = name
	if parent == nil {
		parent = &CA{cert: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.cert, &key.PublicKey, parent.key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &CA{cluster: "c1", cert: cert, key: key}
}

// chained returns what cert-manager delivers: the chain in tls.crt, the roots in ca.crt.
func chained(t *testing.T, roots []byte, intermediate *CA, role Role, ttl time.Duration) (*Credentials, error) {
	t.Helper()
	c := issue(t, intermediate, role, "p1", ttl)
	c.CA, c.Cert = roots, append(c.Cert, intermediate.CertPEM()...)
	return c.Credentials()
}

func TestCertificatesOfIntermediatesWork(t *testing.T) {
	for name, root := range map[string]*CA{"a company's root": testCA(t, "root", nil, day), "our own root": newCA(t, "c1")} {
		t.Run(name, func(t *testing.T) {
			core, err := chained(t, root.CertPEM(), testCA(t, "eu", root, day), Core, day)
			if err != nil {
				t.Fatal(err)
			}
			edge, err := chained(t, root.CertPEM(), testCA(t, "us", root, day), Edge, day)
			if err != nil {
				t.Fatal(err)
			}
			if _, cerr, serr := handshake(t, edge.ClientConfig(Core), core.ServerConfig()); cerr != nil || serr != nil {
				t.Error(cerr, serr)
			}
			if _, err := chained(t, root.CertPEM(), testCA(t, "eu", root, -time.Hour), Core, day); err == nil {
				t.Error("an expired intermediate was accepted")
			}
			if _, err := chained(t, root.CertPEM(), testCA(t, "eu", nil, day), Core, day); err == nil {
				t.Error("an authority in tls.crt was trusted as a root")
			}
		})
	}
}

func TestEarliestExpiryOfChainIsShown(t *testing.T) {
	for name, c := range map[string]struct{ root, renewed, intermediate, leaf, want time.Duration }{
		"the certificate":  {root: 30 * day, intermediate: 20 * day, leaf: 10 * day, want: 10 * day},
		"the intermediate": {root: 30 * day, intermediate: 5 * day, leaf: 10 * day, want: 5 * day},
		"the root":         {root: 3 * day, intermediate: 20 * day, leaf: 10 * day, want: 3 * day},
		"a renewed root":   {root: 3 * day, renewed: 8 * day, intermediate: 20 * day, leaf: 10 * day, want: 8 * day},
	} {
		root := testCA(t, "root", nil, c.root)
		roots := slices.Concat(testCA(t, "unused", nil, day).CertPEM(), root.CertPEM())
		if c.renewed > 0 {
			roots = append(roots, testCAWithKey(t, "root", nil, c.renewed, root.key).CertPEM()...)
		}
		creds, err := chained(t, roots, testCA(t, "eu", root, c.intermediate), Edge, c.leaf)
		if err != nil {
			t.Fatal(err)
		}
		if got := time.Until(creds.Expires()).Round(day); got != c.want {
			t.Errorf("%s: expires in %v, want %v", name, got, c.want)
		}
		if got := testutil.ToFloat64(creds.Collector()); got != float64(creds.Expires().Unix()) {
			t.Errorf("%s: the metric is %v, want %d", name, got, creds.Expires().Unix())
		}
	}
}

func TestSeveralCAsAreKept(t *testing.T) {
	a, b, c := newCA(t, "c1"), newCA(t, "c1"), newCA(t, "c1")
	write := func(dir string, cas ...*CA) {
		t.Helper()
		var text []byte
		for _, ca := range cas {
			text = append(text, ca.CertPEM()...)
		}
		if err := os.WriteFile(filepath.Join(dir, FileCA), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct{ issuer, before, want []*CA }{ // b issues
		"a single authority is replaced": {[]*CA{b}, []*CA{a}, []*CA{b}},
		"several stay":                   {[]*CA{b}, []*CA{a, b}, []*CA{a, b}},
		"the issuer is added":            {[]*CA{b}, []*CA{a, c}, []*CA{a, c, b}},
		"the issuer has several":         {[]*CA{a, b}, nil, []*CA{b, a}},
	} {
		from, out := t.TempDir(), t.TempDir()
		if err := b.Write(from); err != nil {
			t.Fatal(err)
		}
		write(from, test.issuer...)
		write(out, test.before...)
		issuer, err := LoadCA(from)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := issue(t, issuer, Edge, "e1", day).Write(out); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(out, FileCA))
		if err != nil {
			t.Fatal(err)
		}
		if got := parseCAs(text); !slices.EqualFunc(got, test.want, func(c *x509.Certificate, ca *CA) bool { return c.Equal(ca.cert) }) {
			t.Errorf("%s: ca.crt has %d authorities, or the wrong ones; want %d", name, len(got), len(test.want))
		}
	}
}
