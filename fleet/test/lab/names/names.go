//go:build linux

// Package names is the public DNS of the lab: a server at plan.WorldIP for the names below
// plan.Zone. Each record is a file that contains an address.
package names

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Command is the lab's subcommand that runs the server. Its only argument is the folder.
const Command = "names-serve"

const process = "names"

var inZone = regexp.MustCompile(`^([a-z0-9-]+\.)+` + regexp.QuoteMeta(plan.Zone) + `$`)

// Up starts the server in dir, unless it is already running.
func Up(self, dir string) error {
	if _, err := daemon.Ensure(daemon.Spec{Dir: dir, Name: process, Netns: plan.World, Args: []string{self, Command, dir}}); err != nil {
		return err
	}
	return os.WriteFile(Resolver(dir), []byte("nameserver "+plan.WorldIP+"\n"), 0o644)
}

// Down stops the server.
func Down(dir string) error { return daemon.Stop(dir, process, time.Second) }

// Resolver is the path of a resolv.conf that names the server.
func Resolver(dir string) string { return filepath.Join(dir, "resolv.conf") }

// Set points a name at an address.
func Set(dir, host, address string) error {
	if !inZone.MatchString(host) {
		return fmt.Errorf("name %q: want a lower-case name below %s", host, plan.Zone)
	}
	if ip, err := netip.ParseAddr(address); err != nil || !ip.Is4() {
		return fmt.Errorf("address %q: want an IPv4 address", address)
	}

	file := filepath.Join(dir, host)
	if err := os.WriteFile(file+".new", []byte(address), 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file) // no query finds it empty
}

// Serve answers queries until ctx is done.
func Serve(ctx context.Context, dir string) error {
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", plan.WorldIP+":53")
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	err = dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		_ = w.WriteMsg(respond(dir, query)) // the client retries
	}))
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func respond(dir string, query *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	reply.Authoritative = true

	q := query.Question[0] // the library refuses queries without exactly one
	var address []byte
	if host := strings.ToLower(strings.TrimSuffix(q.Name, ".")); inZone.MatchString(host) {
		address, _ = os.ReadFile(filepath.Join(dir, host)) // without a file, there is no such name
	}

	switch ip := net.ParseIP(string(address)); {
	case ip == nil:
		reply.Rcode = dns.RcodeNameError
	case q.Qtype == dns.TypeA:
		reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 5}, A: ip}}
	}
	return reply
}
