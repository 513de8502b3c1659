package adapter

import (
	"crypto/x509"
	"log/slog"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	authentication "k8s.io/api/authentication/v1"
	authorisation "k8s.io/api/authorization/v1"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
)

const (
	load  = groupPath + "/namespaces/live/barrage_load"
	scale = "system:serviceaccount:kube-system:horizontal-pod-autoscaler"
)

// onlyScaler allows the autoscaler to read the metrics, and nothing else.
func onlyScaler(q authorisation.SubjectAccessReviewSpec) bool {
	return q.User == scale && q.ResourceAttributes != nil && q.ResourceAttributes.Group == "external.metrics.k8s.io"
}

func TestAuthoriserDecisions(t *testing.T) {
	proxies, users, strangers := certs.SelfSigned(t), certs.SelfSigned(t), certs.SelfSigned(t)
	c := newCluster(t, proxies, users)
	c.may = onlyScaler
	c.tokens = map[string]user{"good": {Username: scale}, "other": {Username: "bob"}}
	s := serve(t, Config{Kubeconfig: c.Kubeconfig}, steady)
	proxy := proxies.IssueUser("front-proxy")
	named := []string{"X-Remote-User", scale}
	master := []string{"X-Remote-User", "system:kube-aggregator", "X-Remote-Group", "system:masters"}
	for name, test := range map[string]struct {
		cert    *certs.Certificate
		headers []string
		code    int
	}{
		"the proxy names one who may":           {proxy, named, 200},
		"the proxy names one who may not":       {proxy, []string{"X-Remote-User", "bob"}, 403},
		"the proxy names an administrator":      {proxy, master, 200},
		"the proxy names nobody":                {proxy, nil, 401},
		"headers without a certificate":         {nil, master, 403},
		"headers with a stranger's certificate": {strangers.IssueUser("front-proxy"), master, 401},
		"headers with another name":             {proxies.IssueUser("kubelet"), master, 401},
		"headers with a user's certificate":     {users.IssueUser("bob"), master, 403},
		"headers with a certificate for servers": {proxies.Issue(func(c *x509.Certificate) {
			c.Subject.CommonName, c.ExtKeyUsage = "front-proxy", []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		}), master, 401},
		"headers with an old certificate": {proxies.Issue(func(c *x509.Certificate) {
			c.Subject.CommonName, c.NotAfter = "front-proxy", time.Now().Add(-time.Minute)
		}), master, 401},
		"the certificate of one who may":          {users.IssueUser(scale), nil, 200},
		"the certificate of one who may not":      {users.IssueUser("bob"), nil, 403},
		"the certificate of an administrator":     {users.IssueUser("root", "system:masters"), nil, 200},
		"a certificate without a name":            {users.IssueUser("", "system:masters"), nil, 401},
		"the token of one who may":                {nil, []string{"Authorization", "Bearer good"}, 200},
		"the token of one who may not":            {nil, []string{"Authorization", "bearer  other"}, 403},
		"a token that nobody knows":               {nil, []string{"Authorization", "Bearer bad"}, 401},
		"a token beside a stranger's certificate": {strangers.IssueUser("x"), []string{"Authorization", "Bearer good"}, 200},
		"a password":                    {nil, []string{"Authorization", "Basic Z29vZA=="}, 403},
		"nothing":                       {nil, nil, 403},
		"one who may, as somebody else": {proxy, append([]string{"Impersonate-User", "root"}, named...), 400},
	} {
		t.Run(name, func(t *testing.T) {
			if code, body := s.request(test.cert, "GET", load, test.headers...); code != test.code || code != 200 && !strings.Contains(body, `"kind":"Status"`) {
				t.Errorf("%d %s, want %d", code, body, test.code)
			}
		})
	}
}

// The cluster's decision must be based on everything that the proxy says about the
// user, and on the requested metric.
func TestAuthoriserReviewsUserAccess(t *testing.T) {
	proxies := certs.SelfSigned(t)
	c := newCluster(t, proxies, proxies)
	s := serve(t, Config{Kubeconfig: c.Kubeconfig}, steady)
	messages := []string{
		"X-Remote-User", "ann", "X-Remote-Uid", "7", "X-Remote-Group", "one", "X-Remote-Group", "two", "X-Remote-Extra-Example.org%2fScope", "all",
	}
	ann := authorisation.SubjectAccessReviewSpec{
		User: "ann", UID: "7", Groups: []string{"one", "two", "system:authenticated"}, Extra: map[string]authorisation.ExtraValue{"example.org/scope": {"all"}},
	}
	ofMetric, ofPath := ann, ann
	ofMetric.ResourceAttributes = &authorisation.ResourceAttributes{Namespace: "live", Verb: "list", Group: "external.metrics.k8s.io", Version: "v1beta1", Resource: "barrage_load"}
	ofPath.NonResourceAttributes = &authorisation.NonResourceAttributes{Path: groupPath, Verb: "get"}
	for path, want := range map[string]authorisation.SubjectAccessReviewSpec{load: ofMetric, groupPath: ofPath} {
		for range 2 { // the second time the response is in the cache
			if code, body := s.request(proxies.IssueUser("front-proxy"), "GET", path, messages...); code != 403 {
				t.Errorf("%s: %d %s", path, code, body)
			}
		}
		if requested, _ := c.questions(); len(requested) != 1 || !reflect.DeepEqual(requested[0], want) {
			t.Errorf("%s: the cluster is asked %+v, want %+v", path, requested, want)
		}
	}
	anonymous := authorisation.SubjectAccessReviewSpec{
		User: "system:anonymous", Groups: []string{"system:unauthenticated"}, NonResourceAttributes: &authorisation.NonResourceAttributes{Path: "/version", Verb: "get"},
	}
	if code, body := s.request(nil, "GET", "/version"); code != 403 {
		t.Errorf("%d %s", code, body)
	}
	if requested, _ := c.questions(); len(requested) != 1 || !reflect.DeepEqual(requested[0], anonymous) {
		t.Errorf("the cluster is asked %+v, want %+v", requested, anonymous)
	}
	for range 2 {
		if code, body := s.request(nil, "GET", load, "Authorization", "Bearer unknown"); code != 401 {
			t.Errorf("%d %s", code, body)
		}
	}
	if _, tokens := c.questions(); tokens != 1 {
		t.Errorf("one token is reviewed %d times", tokens)
	}
}

func TestAuthoriserFailsClosed(t *testing.T) {
	proxies, users := certs.SelfSigned(t), certs.SelfSigned(t)
	c := newCluster(t, proxies, users)
	c.may = func(authorisation.SubjectAccessReviewSpec) bool { return true }
	kubeconfig := c.Kubeconfig
	s := serve(t, Config{Kubeconfig: kubeconfig}, steady)
	if code, body := s.request(nil, "GET", "/version"); code != 200 {
		t.Fatalf("%d %s", code, body)
	}
	c.Close()
	for name, test := range map[string]struct {
		cert    *certs.Certificate
		headers []string
		code    int
	}{
		"rights":                {proxies.IssueUser("front-proxy"), []string{"X-Remote-User", scale}, 503},
		"a token":               {nil, []string{"Authorization", "Bearer good"}, 503},
		"nobody":                {nil, nil, 503},
		"the API server itself": {proxies.IssueUser("front-proxy"), []string{"X-Remote-User", "a", "X-Remote-Group", "system:masters"}, 200},
	} {
		if code, body := s.request(test.cert, "GET", load, test.headers...); code != test.code {
			t.Errorf("%s: %d %s, want %d", name, code, body, test.code)
		}
	}
	if code, _ := s.request(nil, "GET", "/healthz"); code != 200 {
		t.Errorf("health: %d", code)
	}
	for name, cfg := range map[string]Config{"a silent cluster": {Kubeconfig: kubeconfig}, "no cluster": {}} {
		cfg.Listen = "127.0.0.1:0"
		if _, err := Listen(t.Context(), cfg, "eu", steady, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "external metrics: ") {
			t.Errorf("%s: the server starts: %v", name, err)
		}
	}
}

// While an API server is being updated, each connection breaks once.
func TestBrokenConnectionIsNoRefusal(t *testing.T) {
	a := certs.SelfSigned(t)
	c := newCluster(t, a, a)
	c.may = func(authorisation.SubjectAccessReviewSpec) bool { return true }
	s := serve(t, Config{Kubeconfig: c.Kubeconfig}, steady)
	for path, want := range map[string]int{load: 200, groupPath: 503} {
		c.mu.Lock()
		c.broken = 1
		if want != 200 {
			c.broken = 2
		}
		c.mu.Unlock()
		if code, body := s.request(nil, "GET", path); code != want {
			t.Errorf("%s: %d %s, want %d", path, code, body, want)
		}
	}
}

// Contradictory responses, responses without a name and errors allow nothing.
func TestAuthoriserRefusesOddResponses(t *testing.T) {
	a := &authoriser{log: slog.New(slog.DiscardHandler), tokenCache: newCache[authentication.TokenReviewStatus](), accessCache: newCache[authorisation.SubjectAccessReviewStatus]()}
	u := user{Username: "ann"}
	r := request(t, load)
	spec := authorisation.SubjectAccessReviewSpec{User: "ann", Extra: map[string]authorisation.ExtraValue{}, ResourceAttributes: &authorisation.ResourceAttributes{
		Namespace: "live", Verb: "list", Group: "external.metrics.k8s.io", Version: "v1beta1", Resource: "barrage_load",
	}}
	for _, test := range []struct {
		status  authorisation.SubjectAccessReviewStatus
		allowed bool
	}{
		{authorisation.SubjectAccessReviewStatus{Allowed: true}, true},
		{authorisation.SubjectAccessReviewStatus{Allowed: true, Denied: true}, false},
		{authorisation.SubjectAccessReviewStatus{EvaluationError: "no"}, false},
	} {
		a.accessCache.put(encode(spec), test.status, time.Now())
		if err := a.authorise(r, u, "live", "barrage_load"); (err == nil) != test.allowed {
			t.Errorf("%+v: %v", test.status, err)
		}
	}
	a.trust.Store(&trust{})
	r.Header.Set("Authorization", "Bearer t")
	a.tokenCache.put([]byte("t"), authentication.TokenReviewStatus{Authenticated: true}, time.Now())
	if u, err := a.identify(r); err == nil {
		t.Errorf("a token without a user is %+v", u)
	}
}

func TestTrustFollowsTheCluster(t *testing.T) {
	old, users, next := certs.SelfSigned(t), certs.SelfSigned(t), certs.SelfSigned(t)
	c := newCluster(t, old, users)
	c.may = onlyScaler
	s := serve(t, Config{Kubeconfig: c.Kubeconfig}, steady)
	request := func(a *certs.Certificate, header string) int {
		code, _ := s.request(a.IssueUser("front-proxy"), "GET", load, header, scale)
		return code
	}
	until := func(what string, a *certs.Certificate, header string, want int) {
		t.Helper()
		await.True(t, what, func() bool { return request(a, header) == want })
	}
	const header = "X-Remote-User"
	if a, b := request(old, header), request(next, header); a != 200 || b != 401 {
		t.Fatalf("before: %d and %d, want 200 and 401", a, b)
	}
	data := maps.Clone(c.trusted)
	with := func(key, value string) map[string]string {
		data = maps.Clone(data)
		data[key] = value
		return data
	}
	c.trust(with("requestheader-client-ca-file", old.PEM()+next.PEM()))
	until("both authorities count", next, header, 200)
	if code := request(old, header); code != 200 {
		t.Errorf("the old one beside the new one: %d", code)
	}
	c.trust(with("requestheader-client-ca-file", next.PEM()))
	until("the old authority counts no more", old, header, 401)
	c.trust(with("requestheader-username-headers", `["X-Name"]`))
	until("another header names users", next, "X-Name", 200)
	if code := request(next, header); code != 401 {
		t.Errorf("by the old header: %d", code)
	}
	c.api.Delete(trustKey)
	until("without the map nobody is believed", next, "X-Name", 401)
}

func TestTrustConfigMap(t *testing.T) {
	a := certs.SelfSigned(t)
	for name, test := range map[string]struct {
		data map[string]string
		bad  string
	}{
		"nothing":        {nil, ""},
		"no certificate": {map[string]string{"requestheader-client-ca-file": "x"}, "requestheader-client-ca-file"},
		"no list":        {map[string]string{"client-ca-file": a.PEM(), "requestheader-allowed-names": "front-proxy"}, "requestheader-allowed-names"},
	} {
		got, err := readTrust(test.data)
		if test.bad != "" {
			if err == nil || !strings.Contains(err.Error(), test.bad) {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		// Without a CA, x509 would use those of the machine, and the error
		// would be another one.
		if u, err := got.identify([]*x509.Certificate{a.IssueUser("system:admin").Leaf}, nil); err == nil || !strings.Contains(err.Error(), "names no authority") {
			t.Errorf("%s: %+v, %v", name, u, err)
		}
	}
}

func TestCachedResponsesExpire(t *testing.T) {
	c, now := newCache[int](), time.Now()
	for i := range 3 * maxCacheEntries {
		c.put([]byte{byte(i), byte(i >> 8)}, i, now)
	}
	if n := len(c.responses); n != maxCacheEntries {
		t.Errorf("%d answers are remembered, at most %d may be", n, maxCacheEntries)
	}
	last := 3*maxCacheEntries - 1
	key := []byte{byte(last), byte(last >> 8)}
	if v, ok := c.get(key, now.Add(rememberFor-1)); !ok || v != last {
		t.Errorf("the newest is %v, %v", v, ok)
	}
	if _, ok := c.get(key, now.Add(rememberFor)); ok {
		t.Error("it is remembered for longer than it may be")
	}
	c.put([]byte("new"), 1, now.Add(rememberFor))
	if n := len(c.responses); n != 1 {
		t.Errorf("%d answers are left, want the new one", n)
	}
}
