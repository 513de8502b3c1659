package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// CheckFiles loads the files that a start loads, apart from those that it creates.
func (c Config) CheckFiles() (warnings []string, err error) {
	p, err := c.load()
	return p.warnings(), err
}

// warnings names the settings that have no effect on this machine. They are not errors, so that machines can share a file.
func (p parts) warnings() (warnings []string) {
	coreSections := []string{"certificate_life", "backup", "core", "console", "storage", "oidc", "webhooks"}
	unset := Default()
	defaults := config.Settings(&unset, nil)
	for i, setting := range config.Settings(&p.cfg, nil) {
		section, _, _ := strings.Cut(setting.Key, ".")
		switch {
		case setting.Value == defaults[i].Value:
			// The user has not changed this setting.
		case setting.Key == "core.dial":
			// An edge machine dials core too.
		case p.m.Role == pki.Edge && slices.Contains(coreSections, section):
			warnings = append(warnings, setting.Key+" has no effect, because this machine is only an edge")
		case section == "acme" && p.cfg.tlsMode() != tlsACME:
			warnings = append(warnings, setting.Key+" has no effect, because tls is "+p.cfg.tlsMode())
		}
	}

	if p.cfg.imports() && p.m.Import != "" && p.m.Stage == stageDone {
		warnings = append(warnings, "this restore or adoption has already finished, so the machine keeps its present data; "+
			"to replace the data again, stop the server, and move "+p.m.path(coreDir)+" away")
	}

	// This is only a warning, because a problem with backups must not stop the chat.
	if err := preflight.WritableDir(p.cfg.Backup.To); err != nil && p.m.Role == pki.Core && !location.IsBucket(p.cfg.Backup.To) {
		warnings = append(warnings, "backups will fail: "+err.Error())
	}
	return warnings
}

// load reads the machine's state, and checks the files that its core node, edge and console need. It changes nothing.
func (c Config) load() (parts, error) {
	m, err := c.machine()
	if err != nil {
		return parts{cfg: c}, err
	}

	p := parts{c, m}
	errs := []error{inSection("data", preflight.WritableDir(m.dir))}

	edge := p.edge("")
	console := p.console()
	console.Outbound.CA = "" // the edge has the same file, and reports its errors
	if m.Stage == stageDone {
		errs = append(errs, checkKeys(m))
	} else {
		// The cluster's own keys do not exist yet, so check only the files that the user has configured.
		edge.Auth = c.Auth.WithoutFiles(p.clusterKeys())
		edge.Filter = c.Filter.WithoutFiles(p.clusterKeys())
		console.Auth.Keys = nil
		console.Webhooks = c.Webhooks
	}

	_, err = edge.CheckOwnFiles()
	errs = append(errs, err)
	if m.Role == pki.Core {
		_, err = console.CheckOwnFiles()
		errs = append(errs, inSection("console", err), inSection("core", p.core().Validate()))
	}

	if c.tlsMode() == tlsACME {
		errs = append(errs, inSection("acme", c.ACME.CheckFiles()))
	}
	if m.Stage == stageFounding || m.Stage == stageImporting {
		errs = append(errs, checkKeyPairs(m))
	}
	if m.Stage == stageImporting { // afterwards, the sources may be gone
		errs = append(errs, c.checkSources())
	}
	return p, errors.Join(errs...)
}

func (c Config) checkSources() error {
	var errs []error
	if c.Adopt != "" {
		_, err := dev.CoreDirs(c.Adopt)
		errs = append(errs, inSection("adopt", err))
	}
	for _, source := range c.Restore {
		if !strings.Contains(source, "://") {
			_, err := os.Stat(source)
			errs = append(errs, inSection("restore", err))
		}
	}
	return errors.Join(errs...)
}

func checkKeys(m machine) error {
	_, err := readKeys(m, m.Role)
	if err != nil || m.Role != pki.Core {
		return err
	}

	_, err = pki.LoadCA(m.path(keysDir))
	for _, name := range signingKeys {
		_, keyErr := stack.ReadKey(m.keyPath(name))
		err = errors.Join(err, keyErr)
	}
	return err
}

// checkPorts opens all ports for a moment, to find a problem before the machine joins a cluster. If it failed
// after joining, the cluster would have a voter that is down, and a cluster of two would lose its quorum.
func (p parts) checkPorts(ctx context.Context) error {
	l := p.listen()
	ports := [][2]string{
		{"listen.http", l.HTTP},
		{"listen.https", l.HTTPS},
		{"listen.tcp", l.TCP},
		{"listen.tcps", l.TCPS},
		{"listen.quic", l.QUIC},
		{"listen.api", l.API},
		{"ops.listen", p.cfg.Ops.Listen},
	}
	if p.m.Role == pki.Core {
		ports = append(ports, [2]string{"core.listen", p.cfg.Core.Listen}, [2]string{"console.listen", p.cfg.Console.Listen})
	}
	if p.cfg.tlsMode() == tlsACME {
		ports = append(ports, [2]string{"acme.listen", p.cfg.ACME.Listen})
	}

	for _, port := range ports {
		var listener io.Closer
		var err error
		key, address := port[0], port[1]
		switch {
		case address == "" || address == "off":
			continue
		case key == "listen.quic":
			listener, err = new(net.ListenConfig).ListenPacket(ctx, "udp", address)
		default:
			listener, err = new(net.ListenConfig).Listen(ctx, "tcp", address)
		}
		if err != nil {
			return fmt.Errorf("%s: %w; %s", key, err, portRemedy(key, err))
		}
		defer listener.Close() // keep all open until the end, to detect two settings with the same port
	}
	return nil
}

func portRemedy(key string, err error) string {
	switch {
	case errors.Is(err, syscall.EACCES):
		return "run as root, or with CAP_NET_BIND_SERVICE as the systemd unit does"
	case !errors.Is(err, syscall.EADDRINUSE):
		return "set " + key + " to an address of this machine"
	case key == "listen.https" || key == "acme.listen":
		return "stop the program that uses the port, or run behind it with --tls proxy"
	}
	return "stop the program that uses the port, or change " + key
}
