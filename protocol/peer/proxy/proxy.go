// Package proxy finds the address of a client behind a proxy or load balancer, from the PROXY
// protocol or from X-Forwarded-For. It believes only the networks that the operator has named.
package proxy

import (
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// warnEvery is the shortest time between two warnings of one kind. Any client can cause some of them.
const warnEvery = time.Minute

// Config names the proxies in front of a process.
type Config struct {
	Trusted  []string `yaml:"trusted" value:"CIDR,..." help:"networks of the proxies that may report a client's address, in X-Forwarded-For or with proxy.protocol; empty: none"`
	Protocol bool     `yaml:"protocol" help:"these proxies send the PROXY protocol, version 1 or 2; X-Forwarded-For is then ignored"`
}

// Validate refuses a configuration that cannot work.
func (c Config) Validate() error {
	_, err := c.networks()
	return err
}

func (c Config) networks() (dialer.Networks, error) {
	trusted, err := dialer.ParseNetworks(c.Trusted)
	switch {
	case err != nil:
		return nil, fmt.Errorf("trusted: %w", err)
	case c.Protocol && len(trusted) == 0:
		return nil, errors.New("protocol is on, but no proxy is trusted; set proxy.trusted to the networks of your load balancers")
	case c.Protocol && !canPeek:
		return nil, fmt.Errorf("protocol is not supported on %s; let the proxy send X-Forwarded-For", runtime.GOOS)
	case !c.Protocol && slices.ContainsFunc(trusted, func(p netip.Prefix) bool { return p.Bits() == 0 }):
		return nil, errors.New("trusted includes every address, so any client could forge X-Forwarded-For; list only the networks of your proxies")
	}
	return trusted, nil
}

// Proxies are the proxies in front of a process. The methods are safe for concurrent use.
type Proxies struct {
	trusted  dialer.Networks
	protocol bool
	log      *slog.Logger

	warnUnexpected, warnMissing, warnInvalid rate.Sometimes // warnings about headers

	untrusted untrustedDetector
}

// New checks the configuration. Headers that contradict it are reported to log.
func New(c Config, log *slog.Logger) (*Proxies, error) {
	trusted, err := c.networks()
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	p := &Proxies{trusted: trusted, protocol: c.Protocol, log: log}
	p.untrusted.seed = maphash.MakeSeed()
	p.warnUnexpected.Interval = warnEvery
	p.warnMissing.Interval = warnEvery
	p.warnInvalid.Interval = warnEvery
	return p, nil
}

// canonical gives each address one form: IPv4 is not mapped to IPv6, and there is no zone.
func canonical(ip netip.Addr, port uint16) netip.AddrPort {
	return netip.AddrPortFrom(ip.Unmap().WithZone(""), port)
}
