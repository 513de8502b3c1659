package dev

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// greet prints the addresses and commands to try.
func greet(w io.Writer, cfg Config, f *federation, temporary bool) {
	first := f.sites[0]
	program := ops.ShellWord(os.Args[0]) // as the user typed it, so that the printed commands can be copied
	if cfg.json {
		_ = ops.WriteJSON(w, map[string]string{ // the server runs even if nobody reads this
			"url": "http://" + localAddress(first.http) + "/" + f.gate.fragment(), "tcp": localAddress(first.tcp), "console": f.signInLink,
			"server": first.address, "tls": f.operatorDir(), "server_token": f.serverToken, "data": cfg.Data,
		})
		return
	}

	line := func(label, format string, args ...any) {
		fmt.Fprintf(w, "  %-9s "+format+"\n", append([]any{label}, args...)...)
	}

	fmt.Fprint(w, "\n  barrage ")
	if v := ops.Version().Version; v != ops.Unreleased {
		fmt.Fprint(w, v, " ")
	}
	fmt.Fprint(w, "is running")
	if len(f.sites) > 1 {
		fmt.Fprintf(w, ": %d regions, %s apart", len(f.sites), cfg.Delay)
	}
	fmt.Fprint(w, "\n\n")

	label := "open"
	region := ""
	for _, s := range f.sites {
		if len(f.sites) > 1 {
			region = "  " + s.region
		}
		for _, host := range browserAddresses(s.http) {
			line(label, "http://%s/%s%s", host, f.gate.fragment(), region)
			label = ""
		}
	}

	room := "lobby" // the one that the page opens
	if cfg.Demo {
		room = f.demo.samples.Room
		line("try", "send a message, then press \"Take down\" and watch the viewers move; the console has forecasts and drills")
	}

	tcp := localAddress(first.tcp)
	web := localAddress(first.http)
	if cfg.needsAccessToken() {
		line("chat", "%s chat --server tcp://%s --token-file %s %s", program, tcp, ops.ShellWord(f.gate.ownerTokenPath()), room)
		line("load test", "%s bench fanout --server ws://%s/v1/ws --token-key %s", program, web, ops.ShellWord(filepath.Join(f.gate.dir, fileTokenKey)))
	} else {
		line("chat", "%s chat --server tcp://%s %s", program, tcp, room)
		line("by hand", "npx wscat -s barrage.v1.json -c ws://%s/v1/ws", web)
		line("", `{"id":1,"connect":{}}`)
		line("", `{"id":2,"join":{"room":%q}}`, room)
		line("load test", "%s bench fanout --server ws://%s/v1/ws", program, web)
	}

	if first.quic != "" {
		line("QUIC", "%s chat --ca %s --server quic://%s %s", program, ops.ShellWord(filepath.Join(f.publicDir(), pki.FileCA)), first.quic, room)
		line("", "WebTransport https://%s/v1/wt, whose certificate has the SHA-256 %s", first.quic, f.fingerprint)
	}

	line("back end", "export TOKEN=%s", f.serverToken)
	line("", `curl -H "Authorization: Bearer $TOKEN" -d '{"text":"hello"}' http://%s/v1/rooms/%s/messages`, web, room)
	line("console", "%s", f.signInLink)
	line("operate", "export BARRAGE_CORE_SERVER=%s BARRAGE_OPERATOR_TLS=%s; %s room list", first.address, ops.ShellWord(f.operatorDir()), program)

	if temporary {
		line("messages", "kept until you stop this process; use --data DIR to keep them longer")
	} else {
		line("messages", "%s (use the same --data to continue with them)", cfg.Data)
	}

	accessNote := "Every user of this machine can connect."
	if cfg.needsAccessToken() {
		accessNote = "Everyone who has the address above can connect: keep the token in it secret."
	}
	fmt.Fprintf(w, "\n  %s Ctrl-C stops it.\n\n", accessNote)
}

// fragment is the part of the page's URL with the access token. Browsers do not send
// it to servers, so it appears in no log.
func (g *gate) fragment() string {
	if g.access == "" {
		return ""
	}
	return "#token=" + g.access
}

// localAddress returns the address at which programs on this machine reach a listener.
func localAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return address
}

// browserAddresses returns the addresses under which browsers reach a listener: on this
// machine and, if it accepts them, on other machines of the same network.
func browserAddresses(address string) []string {
	list := []string{localAddress(address)}
	_, port, err := net.SplitHostPort(address)
	// If localAddress has left the address unchanged, the listener is bound to one host and has no other addresses.
	if err != nil || list[0] == address || inContainer() {
		return list
	}

	interfaceAddrs, _ := net.InterfaceAddrs() // on an error, only the local address is shown
	for _, addr := range interfaceAddrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.To4() != nil && network.IP.IsPrivate() {
			list = append(list, net.JoinHostPort(network.IP.String(), port))
		}
	}
	return list
}

// inContainer reports whether this is the first process of a container. A container's
// own addresses cannot be reached from outside.
func inContainer() bool { return os.Getpid() == 1 }
