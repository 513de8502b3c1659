package spec

import (
	"fmt"
	"strings"
	"testing"
)

func TestControllerMistakes(t *testing.T) {
	f, err := Parse("fleet.yaml", []byte(good(t)))
	if err != nil {
		t.Fatal(err)
	}
	for want, keys := range map[string]string{
		`controller.cluster: "eu"`:    "cluster: eu",
		"run barrage fleet migrate":   "cluster: eu-1",
		"the controller needs a key":  "cluster: eu-1",
		"not the credentials":         "git_secret: 'ann:password'",
		"not the certificates":        "ca_secret: '-----BEGIN'",
		"canary_keys[0].pem: want a ": "canary_keys: [{algorithm: EdDSA, pem: x}]",
		"also verifies users":         fmt.Sprintf("canary_keys: [{algorithm: EdDSA, pem: %q}]", f.Edge.Keys[0].PEM+"\n"),
	} {
		if _, err := Parse("fleet.yaml", []byte(good(t)+"controller: {"+keys+"}\n")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}
