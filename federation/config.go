package federation

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/signin"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/proxy"
)

// Config of a federation process.
type Config struct {
	Name   string   `yaml:"name" value:"NAME" help:"name of this process, for its logs"`
	Region string   `yaml:"region" value:"NAME" help:"region of this process; also used for clients that do not name their region"`
	Core   []string `yaml:"core" help:"host:port of core nodes, those of this region first; if one does not respond, the next one is used"`
	TLS    string   `yaml:"tls" value:"DIR" help:"directory with ca.crt, tls.crt and tls.key of role federation, for core"`

	Listen      string `yaml:"listen" value:"HOST:PORT" help:"address of the admin API and the console"`
	Cert        string `yaml:"cert" value:"FILE" help:"certificate file for listen; empty: plain HTTP, only on loopback or behind a proxy"`
	Key         string `yaml:"key" value:"FILE" help:"key file of cert"`
	BehindProxy bool   `yaml:"behind_proxy" help:"requests come through a proxy that terminates TLS; without proxy.trusted, the last address in X-Forwarded-For is trusted from any peer"`

	Predictors []string `yaml:"predictors" value:"HOST:PORT,..." help:"ops listeners of the predictors whose forecasts this process passes on to all consoles; a name may resolve to several replicas"`
	Cluster    string   `yaml:"cluster" value:"NAME" help:"name of those predictors' Kubernetes cluster; needed if a region has several"`
	Waves      string   `yaml:"waves" value:"FILE" help:"file with the order of rollouts, which the console shows: a line of regions for each wave"`

	Proxy    proxy.Config    `yaml:"proxy"`
	Outbound outbound.Config `yaml:"outbound"`
	Auth     access.Config   `yaml:"auth"`
	OIDC     signin.Config   `yaml:"oidc"`
	Webhooks webhook.Config  `yaml:"webhooks"`
	Ops      ops.Config      `yaml:"ops"`
	Log      ops.LogConfig   `yaml:"log"`

	// CoreAliases replaces advertised addresses of core nodes, for a process that embeds one.
	CoreAliases map[string]string
	// CoreDial opens connections to core nodes, for such a process; nil means TCP.
	CoreDial dialer.Dial
}

// Default returns the configuration that applies without flags, environment and file.
func Default() Config {
	name, err := os.Hostname()
	if err != nil {
		name = "federation"
	}
	return Config{
		Name: name, Region: "local", Core: []string{"127.0.0.1:7000"}, TLS: "federation-tls",
		Listen: "127.0.0.1:8070", OIDC: signin.Default(), Ops: ops.Config{Listen: "127.0.0.1:8090"}, Log: ops.DefaultLog(),
	}
}

// Validate returns an error if the configuration cannot work. It opens no files and no
// connections.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.Name == "" {
		bad("name: set a name for this process")
	}
	if c.Region == "" {
		bad("region: set the region of this process")
	}

	if len(c.Core) == 0 {
		bad("core: set at least one core node")
	}
	for _, address := range c.Core {
		if host, _, err := net.SplitHostPort(address); err != nil || host == "" {
			bad("core %q: want host:port", address)
		}
	}
	for _, address := range c.Predictors {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" || strings.Contains(address, "/") {
			bad("predictors %q: want the host:port of a predictor's ops listener", address)
		}
	}

	if c.TLS == "" {
		bad("tls: set the directory of this process's certificate; barrage cert issue --role federation creates it")
	}

	host, _, err := net.SplitHostPort(c.Listen)
	ip := net.ParseIP(host)
	isLoopback := host == "localhost" || ip != nil && ip.IsLoopback()
	switch {
	case err != nil:
		bad("listen %q: want host:port", c.Listen)
	case c.Cert == "" && c.Key != "", c.Cert != "" && c.Key == "":
		bad("cert, key: set both or neither")
	case c.Cert == "" && !c.BehindProxy && !isLoopback:
		bad("listen %s: tokens would be sent unencrypted: set cert and key, or behind_proxy if a proxy terminates TLS", c.Listen)
	}
	return errors.Join(append(errs, c.OIDC.Validate())...)
}
