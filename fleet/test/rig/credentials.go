package rig

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// Month is how far a clock may be wrong in a cluster with ClusterOptions.AnyWallClock.
const Month = 30 * 24 * time.Hour

func (c *Cluster) createCredentials(t T) {
	t.Helper()
	var err error
	c.CA, err = pki.NewCA("e2e", time.Now().Add(-Month))
	must(t, err)
	c.Operator, c.OperatorDir = c.Issue(t, pki.Operator, "tester")
	_, c.FederationDir = c.Issue(t, pki.Federation, "office")

	private, public, err := token.NewKey(token.EdDSA)
	must(t, err)
	c.Key, _, err = token.ParsePrivate(private)
	must(t, err)
	c.KeyFile = filepath.Join(c.Dir, "tokens.key")
	c.PublicKeyFile = filepath.Join(c.Dir, "tokens.pub")
	must(t, os.WriteFile(c.KeyFile, private, 0o600))
	must(t, os.WriteFile(c.PublicKeyFile, public, 0o600))
}

// Issue creates a certificate for loopback. It also writes it to dir, unless that is empty.
func Issue(t T, ca *pki.CA, role pki.Role, name, dir string) *pki.Credentials {
	t.Helper()
	cert, err := ca.Issue(role, name, []string{"127.0.0.1"}, 24*time.Hour)
	must(t, err)
	if dir != "" {
		must(t, cert.Write(dir))
	}
	creds, err := cert.Credentials()
	must(t, err)
	return creds
}

// Issue creates a certificate with the cluster's CA, and returns it with its directory.
func (c *Cluster) Issue(t T, role pki.Role, name string) (*pki.Credentials, string) {
	t.Helper()
	dir := filepath.Join(c.Dir, name+"-tls")
	return Issue(t, c.CA, role, name, dir), dir
}

// Token returns a token that makes a user a member of all rooms.
func (c *Cluster) Token(user string) (string, error) {
	claims := token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: "member"}}}
	claims.IssuedAt = jwt.NewNumericDate(time.Now())
	return c.sign(user, claims)
}

// Sign returns a token for a user with the given claims.
func (c *Cluster) Sign(t T, user string, claims token.Claims) string {
	t.Helper()
	signed, err := c.sign(user, claims)
	must(t, err)
	return signed
}

func (c *Cluster) sign(user string, claims token.Claims) (string, error) {
	claims.Subject = user
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(c.TokenTTL))
	return token.Sign(claims, token.EdDSA, c.Key, "")
}

// backdate signs the certificates in the subdirectories of dir again, so that they are valid from
// a month ago until a month from now.
func backdate(t T, ca *pki.CA, dir string) {
	t.Helper()
	caDir := t.TempDir()
	must(t, ca.Write(caDir))
	decode := func(path string) []byte {
		text, err := os.ReadFile(path)
		must(t, err)
		block, _ := pem.Decode(text)
		return block.Bytes
	}

	key, err := x509.ParsePKCS8PrivateKey(decode(filepath.Join(caDir, pki.FileCAKey)))
	must(t, err)
	parent, err := x509.ParseCertificate(decode(filepath.Join(caDir, pki.FileCA)))
	must(t, err)

	files, err := filepath.Glob(filepath.Join(dir, "*", pki.FileCert))
	if len(files) == 0 {
		t.Fatalf("no certificates in %s: %v", dir, err)
	}
	for _, path := range files {
		cert, err := x509.ParseCertificate(decode(path))
		must(t, err)
		cert.NotBefore = time.Now().Add(-Month)
		cert.NotAfter = time.Now().Add(Month)
		der, err := x509.CreateCertificate(rand.Reader, cert, parent, cert.PublicKey, key)
		must(t, err)
		must(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}
}
