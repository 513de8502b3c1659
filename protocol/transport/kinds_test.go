package transport

import "testing"

func TestURLNamesItsTransport(t *testing.T) {
	for _, k := range Kinds() {
		url := k.URL("example.com:1")
		if got := KindOf(url); got.Name != k.Name || OverUDP(url) != k.UDP || CheckURL(url) != nil {
			t.Errorf("%s is %+v, error %v", url, got, CheckURL(url))
		}
		if got := (Info{Transport: k.Name}).Kind(); got.Scheme != k.Scheme {
			t.Errorf("a connection over %s is %+v", k.Name, got)
		}
	}
	for _, url := range []string{"", "http://example.com", "example.com:80", "ws:///v1/ws"} {
		if CheckURL(url) == nil {
			t.Errorf("%q is accepted", url)
		}
	}
}
