package edgenode

import (
	"net"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestBusyPortNamesItsFlag(t *testing.T) {
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	address := taken.Addr().String()
	core := startCore(t)

	for flag, listen := range map[string]Listen{
		"--listen-http": {HTTP: address},
		"--listen-tcp":  {TCP: address},
		"--listen-api":  {HTTP: "127.0.0.1:0", API: address},
	} {
		cfg := Default()
		cfg.Name = "edge-1"
		cfg.Region = "eu"
		cfg.Core = []string{core.Address()}
		cfg.Auth.Keys = []string{"HS256:" + tempfile.Write(t, "file", []byte(strings.Repeat("secret", 8)))}
		cfg.Listen = listen

		_, err := Start(t.Context(), cfg, Options{Plaintext: true})

		if want := "in use; set another address with " + flag; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
