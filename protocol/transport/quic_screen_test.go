package transport

import (
	"net/netip"
	"testing"
)

// A closedScreen belongs to an edge that is overloaded and full.
type closedScreen struct{}

func (closedScreen) RefusesAll() bool            { return true }
func (closedScreen) WantsProof() bool            { return true }
func (closedScreen) Refuses(netip.AddrPort) bool { return true }

func TestDialReportsRefusal(t *testing.T) {
	for _, name := range []string{"quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name, Options{Screen: closedScreen{}}, nil)
			if _, err := Dial(t.Context(), r.url, r.opts); !IsRefused(err) {
				t.Errorf("got %v, want a refusal", err)
			}

			r = newRig(t, name, Options{}, nil)
			if _, err := Dial(t.Context(), r.url, DialOptions{}); err == nil || IsRefused(err) {
				t.Errorf("with an unknown CA: got %v, want another error than a refusal", err)
			}
		})
	}
}

func TestRefusedClientsGetNoRetry(t *testing.T) {
	config, _ := certificates(t)
	listener, err := ListenQUIC("127.0.0.1:0", config, Options{Screen: closedScreen{}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()

	for i := range 100 * quicUnproven {
		if listener.wantsProof(nil) {
			t.Fatalf("datagram %d gets a Retry packet before its refusal", i)
		}
	}
}
