package demand

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"time"
	"unicode"
)

// Config says where the demand is read from: Prometheus or the edges.
type Config struct {
	Prometheus string `yaml:"prometheus" help:"URL of a Prometheus, such as http://prometheus:9090; empty: read the edges"`
	Query      string `yaml:"query" help:"PromQL for the load of this region; the result must be one series"`
	Complete   string `yaml:"complete" help:"PromQL that gives 1 or more while every edge is scraped, such as min(up{job=\"edge\"}); with a lower or no result, the load is only a lower bound; empty: no check"`

	Edges []string `yaml:"edges" help:"metrics pages of all edges, such as http://10.0.0.7:8090/metrics"`
	DNS   string   `yaml:"dns" help:"instead of edges: name:port of the ops listeners of all edges, such as a headless Service"`

	TokenFile    string `yaml:"token_file" help:"file with a bearer token; read before every request"`
	User         string `yaml:"user" help:"user name for Prometheus's basic authentication; the password is in password_file"`
	PasswordFile string `yaml:"password_file" help:"file with the password of user; read before every request"`
	Tenant       string `yaml:"tenant" help:"tenant of Mimir, Cortex, Thanos or Loki; sent as X-Scope-OrgID and THANOS-TENANT"`

	CAFile     string        `yaml:"ca_file" help:"CA certificates for the server's certificate, PEM; empty: the system's"`
	ServerName string        `yaml:"server_name" help:"name in the server's certificate, if it differs from the URL's host"`
	Timeout    time.Duration `yaml:"timeout" help:"timeout of one request"`
}

// Metric is the edges' metric of their connections.
const Metric = "barrage_edge_connections"

// Default reads the connections of all edges from a Prometheus, whose URL must still
// be set.
func Default() Config {
	return Config{Query: "sum(" + Metric + ")", Timeout: 5 * time.Second}
}

// Limits of the configuration.
const (
	minTimeout = 100 * time.Millisecond
	maxTimeout = time.Minute
	maxQuery   = 8 << 10 // bytes
	maxTenant  = 150     // the limit of Mimir
	maxEdges   = 10_000  // maxConcurrentScrapes limits how many of them are read at the same time
)

// Validate returns an error if the configuration cannot work.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	ways := 0
	for _, given := range []bool{c.Prometheus != "", len(c.Edges) > 0, c.DNS != ""} {
		if given {
			ways++
		}
	}
	if ways != 1 {
		bad("give one of prometheus, edges and dns, from which the demand is read")
	}

	if c.Prometheus != "" {
		errs = append(errs, c.checkURL("prometheus", c.Prometheus))
		if c.Query == "" || len(c.Query) > maxQuery || len(c.Complete) > maxQuery {
			bad("query: want PromQL for the load, such as %s; %d bytes at most", Default().Query, maxQuery)
		}
	}

	if len(c.Edges) > maxEdges {
		bad("edges: %d are too many; use at most %d", len(c.Edges), maxEdges)
	}
	seen := map[string]bool{}
	for _, e := range c.Edges {
		if seen[e] {
			bad("edges: %s is listed twice and would be counted twice", e)
		}
		seen[e] = true
		errs = append(errs, c.checkURL("edges", e))
	}

	if c.DNS != "" {
		if host, port, err := net.SplitHostPort(c.DNS); err != nil || host == "" || port == "" {
			bad("dns %q: want name:port, such as edges.barrage.svc:8090", c.DNS)
		} else if c.TokenFile+c.PasswordFile != "" {
			bad("token_file, password_file: edges found with dns are read without TLS, which would expose the token or password; remove it")
		}
	}

	if (c.User == "") != (c.PasswordFile == "") || c.User != "" && c.TokenFile != "" {
		bad("user, password_file and token_file: set user with password_file, or only token_file")
	}
	if strings.ContainsAny(c.User, ":\r\n") {
		bad("user %.40q: a name for basic authentication has no colon", c.User)
	}
	if strings.ContainsFunc(c.Tenant, unicode.IsControl) || len(c.Tenant) > maxTenant {
		bad("tenant: want a name of up to %d bytes", maxTenant)
	}

	if c.Timeout < minTimeout || c.Timeout > maxTimeout {
		bad("timeout %s: use %s to %s", c.Timeout, minTimeout, maxTimeout)
	}
	return errors.Join(errs...)
}

// checkURL refuses invalid URLs, and URLs that would expose a token or password.
func (c Config) checkURL(key, text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return fmt.Errorf("%s: want a URL such as http://host:9090", key) // without the text, which may contain a password
	case u.User != nil:
		return fmt.Errorf("%s: put no password into the URL of %s; use token_file, or user and password_file", key, u.Host)
	case c.TokenFile+c.PasswordFile != "" && u.Scheme == "http" && !loopback(u.Hostname()):
		return fmt.Errorf("%s %s: the token or password of %s would go unencrypted; use https", key, u.Redacted(), cmp.Or(c.TokenFile, c.PasswordFile))
	}
	return nil
}

func loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
