package keys

import (
	"net/netip"
	"testing"
)

// If a public name resolves to an internal address, the connection is refused.
func TestAddressesThatAreNotConnectedTo(t *testing.T) {
	public, err := NewCheckedRemote("https://id.example.com/keys", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	local, err := NewCheckedRemote("http://localhost:1/keys", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	inside, err := NewCheckedRemote("https://id.auth.svc/keys", []string{"10.96.0.0/12", "169.254.20.10"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		f       *CheckedRemote
		address string
		ok      bool
	}{
		{public, "93.184.216.34:443", true},
		{public, "[2606:2800:220:1::1]:443", true},
		{public, "127.0.0.1:443", false},
		{public, "[::1]:443", false},
		{public, "[::ffff:127.0.0.1]:443", false},
		{public, "169.254.169.254:80", false},
		{public, "[::ffff:169.254.169.254]:80", false},
		{public, "[fe80::1%eth0]:443", false},
		{public, "[fd00:ec2::254]:80", false},
		{public, "100.100.100.200:80", false},
		{public, "168.63.129.16:80", false},
		{public, "10.0.0.1:443", false},
		{public, "172.16.0.1:443", false},
		{public, "192.168.1.1:443", false},
		{public, "100.64.0.1:443", false},
		{public, "0.0.0.0:443", false},
		{public, "224.0.0.1:443", false},
		{local, "127.0.0.1:80", true},
		{local, "169.254.169.254:80", false},
		{inside, "10.97.0.1:443", true},
		{inside, "10.0.0.1:443", false},
		{inside, "169.254.20.10:443", true},
		{inside, "169.254.169.254:80", false},
	} {
		if err := c.f.permit(netip.MustParseAddrPort(c.address).Addr(), true); (err == nil) != c.ok {
			t.Errorf("%s → %s: %v", c.f.URL, c.address, err)
		}
	}
}

func TestURLsThatAreRefused(t *testing.T) {
	for _, u := range []string{
		"", "keys", "http://id.example.com/keys", "ftp://id.example.com", "https://user:pw@id.example.com", "file:///etc/passwd",
		"http://127.0.0.1.example.com/", "http://10.0.0.1/",
	} {
		if _, err := NewCheckedRemote(u, nil, nil); err == nil {
			t.Errorf("%q was accepted", u)
		}
	}
	if _, err := NewCheckedRemote("https://x", []string{"everywhere"}, nil); err == nil {
		t.Error("an invalid network was accepted")
	}
}
