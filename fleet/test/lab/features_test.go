//go:build linux

package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// asOperator is the section of the guide after which an operator's commands work.
const asOperator = "Connect as an operator"

// directs queries a federation process for endpoints, as a client does, and for the console.
func (f *fleet) directs() {
	f.follow(asOperator)
	listed := f.sh(`curl -fsS "$BARRAGE_ADMIN_API/v1/endpoints?region=us"`)
	us, eu := strings.Index(listed, "wss://us.example.com/"), strings.Index(listed, "wss://eu.example.com/")
	if us < 0 || eu < us || !strings.Contains(listed, "quic://quic-eu.example.com:443") {
		f.t.Errorf("clients of us are told %s", listed)
	}
	f.sh(`curl -fsSL $BARRAGE_ADMIN_API | grep -i '<title>.*barrage'`)
	f.sh(`curl -fsS -H "Authorization: Bearer $(cat $BARRAGE_ADMIN_TOKEN_FILE)" $BARRAGE_ADMIN_API/v1/versions | tr -d ' \n' | grep '"name":"ap","wave":3'`)
}

func (f *fleet) token(user, audience string) string {
	f.t.Helper()
	return strings.TrimSpace(f.sh("barrage token sign --key ../keys/tokens.pem --iss https://login.example.com --room lobby=member --user " + user + " --aud " + audience))
}

// masked is the guide's message after the word list.
const masked = "********, sold out"

// lobby calls the server API of ap for the lobby's messages, with more arguments of curl.
func (f *fleet) lobby(token, more string) string {
	f.t.Helper()
	return f.sh(`curl -sS -w ' status %{http_code}' --cacert ../keys/public/ca.crt --connect-to ::` + f.point("api-ap.example.com", "ap", "barrage", "edge-api") +
		`: -H "Authorization: Bearer ` + token + `" https://ap.example.com:8070/v1/rooms/lobby/messages ` + more)
}

// servesBackEnd sets rules in eu, publishes in us, and reads the result in ap and at a webhook.
func (f *fleet) servesBackEnd() {
	f.follow(asOperator)
	f.lab("name", "shop.example.com", plan.WorldIP)
	f.follow("Add a word list and a webhook")
	received := f.serve("barrage webhook listen shop -o json --listen " + plan.WorldIP + ":9000")
	f.follow("Publish from your back end")
	f.sh(f.command("curl")) // a retry
	f.wait("the webhook has the message", func() bool { return strings.Contains(received(), masked) })

	bob := f.token("bob", "chat")
	if got := f.lobby(bob, ""); strings.Count(got, masked) != 1 {
		f.t.Errorf("want the message once in the history: %s", got)
	}
	if got := f.lobby(f.token("bob", "billing"), ""); !strings.HasSuffix(got, "status 401") {
		f.t.Errorf("a token for another audience: %s", got)
	}
	f.sh("barrage room mute lobby bob --for 10m")
	if got := f.lobby(bob, `-d '{"text": "hello"}'`); !strings.Contains(got, "muted") {
		f.t.Errorf("a muted user publishes: %s", got)
	}
}

// seesAddresses uses up one address's connections at the edges of ap. A client with another
// address must still get in, although the balancer hides both.
func (f *fleet) seesAddresses() {
	url := "https://" + f.point("ap.example.com", "ap", "barrage", "edge") + "/v1/rooms/lobby/events?token=" + f.token("eve", "chat")
	config := &tls.Config{ServerName: "ap.example.com", RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(f.text(filepath.Join(f.dir, "keys/public/ca.crt"))))
	// enter returns a response up to the first event. The stream stays open.
	enter := func(from string) (response string) {
		req, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, url, nil)
		if err != nil {
			f.t.Fatal(err)
		}
		client := &http.Client{Timeout: 3 * time.Minute, Transport: &http.Transport{DialContext: dialer(from), TLSClientConfig: config}}
		resp, err := client.Do(req)
		if err != nil {
			f.t.Fatal(err)
		}
		f.t.Cleanup(func() { resp.Body.Close() })
		for lines := bufio.NewScanner(resp.Body); !strings.Contains(response, "data:") && lines.Scan(); {
			response += lines.Text()
		}
		return response
	}
	open := 0
	f.wait("one address has all its connections", func() bool {
		if strings.Contains(enter("eu-1"), "event: joined") {
			open++
		}
		return open == fewest*perAddress
	})
	if got := enter("eu-1"); !strings.Contains(got, "too many connections from this address") {
		f.t.Errorf("one more from that address: %s", got)
	}
	if got := enter("eu-2"); !strings.Contains(got, "event: joined") {
		f.t.Errorf("one from another address: %s", got)
	}
}
