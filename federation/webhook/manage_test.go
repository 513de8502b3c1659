package webhook

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func newService(t *testing.T, cfg Config, core *fakeCore) (*Service, error) {
	t.Helper()
	return New(cfg, core, core, core, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
}

func TestBadSecretFiles(t *testing.T) {
	for content, want := range map[string]string{
		"":                        "32 random bytes",
		"short":                   "32 random bytes",
		strings.Repeat("a", 64):   "32 random bytes",
		strings.Repeat("a", 5000): "is not a file of",
	} {
		if _, err := newService(t, Config{Secret: tempfile.Write(t, "webhooks.secret", content)}, newFakeCore()); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), MakeSecret) {
			t.Errorf("%.10q: %v", content, err)
		}
	}
	if _, err := newService(t, Config{Secret: filepath.Join(t.TempDir(), "none")}, newFakeCore()); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), MakeSecret) {
		t.Errorf("%v", err)
	}
}

// TestKeysDeriveFromSecret: other federation processes have a copy of the file, which
// an editor may have ended with a newline.
func TestKeysDeriveFromSecret(t *testing.T) {
	core := newFakeCore()
	seen := map[string]string{}
	for _, content := range []string{testSecret, testSecret + "\n", "another" + testSecret} {
		s, err := newService(t, Config{Secret: tempfile.Write(t, "webhooks.secret", content)}, core)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"shop", "other"} {
			w, err := s.Put(t.Context(), name, Change{URL: "https://example.com/x"})
			if err != nil {
				t.Fatal(err)
			}
			seen[w.Secret+w.PublicKey] += name + " "
		}
	}
	if len(seen) != 4 { // two names and two secrets
		t.Errorf("%d pairs of keys", len(seen))
	}
	list, err := (&Service{cluster: core}).List()
	if err != nil || len(list) != 2 || list[0].Secret != "" {
		t.Errorf("%+v %v", list, err)
	}
}

func TestPutRejectsInvalidWebhooks(t *testing.T) {
	core := newFakeCore()
	none, err := newService(t, Config{}, core)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := none.Put(t.Context(), "shop", Change{URL: "https://example.com"}); err == nil || !strings.Contains(err.Error(), MakeSecret) {
		t.Errorf("without a secret: %v", err)
	}
	s, err := newService(t, Config{Secret: tempfile.Write(t, "webhooks.secret", testSecret)}, core)
	if err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]string{
		"":                       "use an address such as",
		"example.com/x":          "use an address such as",
		"ftp://example.com":      "use an address such as",
		"https://example.com/#x": "after #",
		"http://example.com":     "use https",
		"https://10.0.0.1/x":     "webhooks.private",
		"https://localhost/x":    "webhooks.loopback",
		"https://[::1]:9000/x":   "webhooks.loopback",
		"https://169.254.1.1":    "link-local",
		"https://example.com/ü":  "only ASCII", // core refuses it
	} {
		_, err := s.Put(t.Context(), "shop", Change{URL: url})
		if refused := (*protocol.Error)(nil); !errors.As(err, &refused) || refused.Code != protocol.BadArgument || !strings.Contains(refused.Message, want) {
			t.Errorf("%q: %v, want %q", url, err, want)
		}
	}
	if len(core.state.Webhooks.Webhooks) != 0 {
		t.Error("a webhook was set")
	}
	for what, err := range map[string]error{
		"get":    func() error { _, err := s.Get(t.Context(), "shop"); return err }(),
		"test":   func() error { _, err := s.Test(t.Context(), "shop"); return err }(),
		"remove": s.Remove(t.Context(), "shop"),
	} {
		if refused := (*protocol.Error)(nil); !errors.As(err, &refused) || refused.Code != protocol.NotFound {
			t.Errorf("%s a webhook that does not exist: %v", what, err)
		}
	}
	core.away = errors.New("no core node answers")
	if _, err := s.Put(t.Context(), "shop", Change{URL: "https://example.com"}); err == nil || !strings.Contains(err.Error(), "no core node answers") {
		t.Errorf("without core: %v", err)
	}
}
