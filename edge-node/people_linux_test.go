package edgenode

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A visitor is the nth person who comes to an edge. Linux lets each have a loopback address of its own.
type visitor struct {
	t    *testing.T
	edge *Edge
	name string
	from *net.Dialer
	sign func(user string, lifetime time.Duration, grants ...token.Grant) string
}

func (v visitor) connect(grant token.Grant) *peer {
	c := dialURL(v.t, endpoints(v.edge, "ws")[0], transport.DialOptions{})
	c.call(connect(v.sign(v.name, time.Hour, grant)))
	return c
}

func (v visitor) get(path string, header http.Header) {
	address := strings.Replace(endpoints(v.edge, "ws")[0], "ws://", "http://", 1)
	request, _ := http.NewRequestWithContext(v.t.Context(), http.MethodGet, strings.TrimSuffix(address, transport.WebSocketPath)+path, nil)
	request.Header = header

	client := http.Client{Transport: &http.Transport{DialContext: v.from.DialContext, DisableKeepAlives: true}}
	if response, err := client.Do(request); err == nil {
		_ = response.Body.Close()
	}
}

func (v visitor) distrustCertificate(scheme string) {
	endpoint, _ := url.Parse(endpoints(v.edge, scheme)[0])
	dialer := tls.Dialer{NetDialer: v.from, Config: &tls.Config{ServerName: "chat.example.com"}}
	if conn, err := dialer.DialContext(v.t.Context(), "tcp", endpoint.Host); err == nil {
		_ = conn.Close()
		v.t.Error("the certificate was accepted")
	}
}

func (v visitor) post(user string, grant token.Grant, body string) {
	caller := &backend{v.t, v.edge, v.sign(user, time.Hour, grant)}
	caller.post("/v1/rooms/lobby/messages", body)
}

// Each way to fail passes another part of the edge, and each part must say who it has refused.
func TestRefusedPeopleAreCounted(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	member := token.Grant{Pattern: "*", Role: protocol.RoleMember}

	for name, tc := range map[string]struct {
		visit func(visitor)
		want  experience.Symptom
	}{
		"a token for servers": {want: experience.LockedOut, visit: func(v visitor) {
			c := dialURL(v.t, endpoints(v.edge, "tcp")[0], transport.DialOptions{})
			c.send(connect(v.sign(v.name, time.Hour, token.Grant{Pattern: "*", Verbs: token.ServerVerbs()})))
		}},
		"no rights in one of two rooms": {want: experience.LockedOut, visit: func(v visitor) {
			c := v.connect(token.Grant{Pattern: "other", Role: protocol.RoleMember})
			c.call(joining("lobby"))
			c.join("other")
		}},
		"one back end with another key": {want: experience.LockedOut, visit: func(v visitor) {
			v.sign, _ = signer(v.t)
			v.post("shop", token.Grant{Pattern: "*", Verbs: token.ServerVerbs()}, `{"text":"sold"}`)
		}},
		"a forged token": {want: experience.LockedOut, visit: func(v visitor) {
			v.get("/v1/rooms/lobby/events", http.Header{"Authorization": {"Bearer " + v.sign(v.name, time.Hour, member) + "x"}})
		}},
		"another origin": {want: experience.LockedOut, visit: func(v visitor) {
			v.get(transport.WebSocketPath, http.Header{"Origin": {"https://other.example.com"}})
		}},
		"the certificate of HTTPS": {want: experience.LockedOut, visit: func(v visitor) { v.distrustCertificate("wss") }},
		"the certificate of TCP":   {want: experience.LockedOut, visit: func(v visitor) { v.distrustCertificate("tcps") }},

		"the role muted": {want: experience.Unheard, visit: func(v visitor) {
			v.connect(token.Grant{Pattern: "*", Role: protocol.RoleMuted}).call(publish("lobby", v.name, "hello"))
		}},
		"one back end without the verb": {want: experience.Unheard, visit: func(v visitor) {
			v.post("shop", token.Grant{Pattern: "*", Verbs: []string{token.Manage}}, `{"text":"sold"}`)
		}},
		"users of a back end": {want: experience.Unheard, visit: func(v visitor) {
			shop := token.Grant{Pattern: "*", Role: protocol.RoleMember, Verbs: token.ServerVerbs()}
			v.post("shop", shop, `{"text":"sold"}`)
			v.post("shop", shop, fmt.Sprintf(`{"as":%q,"text":%q}`, v.name, strings.Repeat("x", protocol.MaxMessage+1)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sign, trust := signer(t)
			cert, key, _ := certs.WriteSelfSigned(t, t.TempDir())
			registry := prometheus.NewRegistry()
			e := startEdgeWith(t, startCore(t), registry, trust, func(c *Config) {
				const anyPort = "127.0.0.1:0"
				c.Listen = Listen{HTTP: anyPort, TCP: anyPort, HTTPS: anyPort, TCPS: anyPort, API: anyPort, APIPlain: true, Cert: cert, Key: key}
			})

			visits := 0
			await.True(t, "the edge has the symptom "+string(tc.want), func() bool {
				visits++
				from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(visits))}}
				tc.visit(visitor{t: t, edge: e, name: fmt.Sprint("visitor", visits), from: from, sign: sign})
				time.Sleep(200 * time.Millisecond) // the edge gives each one seconds to try again
				return hasSymptom(t, registry, tc.want)
			})
		})
	}
}

func hasSymptom(t *testing.T, registry *prometheus.Registry, symptom experience.Symptom) bool {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, family := range families {
		for _, series := range family.GetMetric() {
			if family.GetName() == "barrage_edge_symptom" && series.GetLabel()[0].GetValue() == string(symptom) {
				return series.GetGauge().GetValue() == 1
			}
		}
	}
	return false
}
