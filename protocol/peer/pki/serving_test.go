package pki

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestServingCertificateIsRenewedWithoutRestart(t *testing.T) {
	dir := t.TempDir()
	ca := newCA(t, "test")
	written := time.Now()
	renew := func() {
		t.Helper()
		if err := issue(t, ca, Public, "x", time.Hour).Write(dir); err != nil {
			t.Fatal(err)
		}
		// Two renewals within one tick of the file system's clock would look the same.
		written = written.Add(time.Second)
		if err := os.Chtimes(filepath.Join(dir, FileCert), written, written); err != nil {
			t.Fatal(err)
		}
	}
	renew()
	var log bytes.Buffer
	cert, key := filepath.Join(dir, FileCert), filepath.Join(dir, FileKey)
	c, err := OpenServing(cert, key, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	same := func(a, b *tls.Certificate) bool { return bytes.Equal(a.Certificate[0], b.Certificate[0]) }
	now := time.Now()
	first := c.at(now)
	renew()
	if !same(first, c.at(now)) {
		t.Error("every handshake reads the files")
	}
	second := c.at(now.Add(2 * servingEvery))
	if same(first, second) {
		t.Error("the new certificate is not used")
	}
	if err := os.WriteFile(cert, []byte("half of a fi"), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if third := c.at(now.Add(time.Duration(4+2*i) * servingEvery)); !same(second, third) {
			t.Error("an invalid file replaced the certificate")
		}
	}
	if n := strings.Count(log.String(), "still using the old one"); n != 1 {
		t.Errorf("an invalid file was logged %d times, want once:\n%s", n, log.String())
	}
	renew()
	c.Reload()
	if same(second, c.at(time.Now())) {
		t.Error("Reload did not read the files at once")
	}
	reloaded := c.at(time.Now())
	renew()
	newest, err := c.Newest(nil)
	if err != nil || same(reloaded, newest) {
		t.Fatalf("Newest did not read the files at once: %v", err)
	}
	log.Reset()
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if kept, err := c.Newest(nil); err != nil || !same(newest, kept) {
			t.Errorf("Newest did not keep the certificate while the key is missing: %v", err)
		}
	}
	if n := strings.Count(log.String(), "still using the old one"); n != 1 {
		t.Errorf("Newest logged a missing key %d times, want once", n)
	}
	renew()
	if none := (*ServingCertificate)(nil); none.Config() != nil {
		t.Error("Config without a certificate should be nil")
	}
	if _, err := OpenServing(filepath.Join(dir, "none"), key, nil); err == nil {
		t.Error("a missing file is accepted")
	}
}
