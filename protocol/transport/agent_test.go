package transport

import "testing"

func TestKeepAliveByUserAgent(t *testing.T) {
	const webKit = " AppleWebKit/537.36 (KHTML, like Gecko) "
	for agent, want := range map[string]bool{
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64)" + webKit + "Chrome/140.0.0.0 Safari/537.36":                   true,
		"Mozilla/5.0 (Android 15; Mobile; rv:140.0) Gecko/140.0 Firefox/140.0":                                    true,
		"Mozilla/5.0 (Linux; Android 10; K)" + webKit + "Chrome/140.0.0.0 Safari/537.36":                          false,
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X)" + webKit + "Version/18.5 Mobile/15E148 Safari/6": false,
		"node": true, "okhttp/4.12.0": false, "Go-http-client/1.1": false, "": false,
	} {
		if got := sendsKeepAlives(agent); got != want {
			t.Errorf("%q: %v", agent, got)
		}
	}
}
