package edgenode

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAccessSettingsRevealNoSecret(t *testing.T) {
	secret := strings.Repeat("hunter2", 10)
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}

	cfg := Default()
	cfg.Auth.Keys = []string{"HS256:" + file}
	cfg.Auth.JWKSURL = "https://id.example.com/hunter2?key=hunter2"
	cfg.Filter.Hook.Address = "https://hunter2.example.com/hunter2?key=hunter2"
	cfg.Admission.Address = cfg.Filter.Hook.Address

	settings, err := cfg.AccessSettings()
	if err != nil {
		t.Fatal(err)
	}

	text := fmt.Sprint(settings)
	for _, revealing := range []string{"hunter2", fmt.Sprintf("%.4x", secret), fmt.Sprintf("%.4x", sha256.Sum256([]byte(secret)))} {
		if strings.Contains(text, revealing) {
			t.Errorf("%s contains %s", text, revealing)
		}
	}
}
