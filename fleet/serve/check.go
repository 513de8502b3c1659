package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// CheckFiles loads the files that a start loads, apart from those that it creates.
func (c Config) CheckFiles() (warnings []string, err error) {
	p, err := c.load()
	if location.IsBucket(c.Backup.To) && p.m.Role == pki.Core {
		err = errors.Join(err, inSection("backup", location.CheckEnvironment()))
	}
	return p.warnings(), errors.Join(err, c.checkPaths())
}

// warnings names the settings that have no effect on this machine. They are not errors, so that machines can share a file.
func (p parts) warnings() (warnings []string) {
	for _, setting := range p.cfg.scopedSettings() {
		switch {
		case len(setting.Values) == 0:
			// The user has not changed this setting.
		case !p.uses(setting):
			warnings = append(warnings, setting.Key+" has no effect, because this machine is only an edge")
		case strings.HasPrefix(setting.Key, "acme.") && p.cfg.tlsMode() != tlsACME:
			warnings = append(warnings, setting.Key+" has no effect, because tls is "+p.cfg.tlsMode())
		}
	}

	if keys, err := p.m.keyStore(tokenkey.Chat).Read(); err == nil && p.cfg.TokenAlgorithm != "" && p.cfg.TokenAlgorithm != keys.Algorithm() {
		warnings = append(warnings, "token_algorithm has no effect, because the cluster has a key for "+keys.Algorithm()+
			"; to change that, run barrage serve rotate-key --token-algorithm "+p.cfg.TokenAlgorithm)
	}

	// Any name works, but eu and EU would count as two regions.
	if err := stack.CheckRegion(p.m.Region); err != nil {
		warnings = append(warnings, err.Error())
	}

	if p.cfg.imports() && p.m.Import != "" && p.m.Stage == stageDone {
		warnings = append(warnings, "this restore or adoption has already finished, so the machine keeps its present data; "+
			"to replace the data again, stop the server, and move "+p.m.path(coreDir)+" away")
	}

	// These are only warnings, because a problem with backups must not stop the chat.
	if folder := p.cfg.Backup.To; folder != "" && p.m.Role == pki.Core && !location.IsBucket(folder) {
		if err := p.cfg.Backup.checkFolder(); err != nil {
			warnings = append(warnings, "backups will fail: "+err.Error())
		}
		if strings.HasPrefix(absolute(folder)+"/", absolute(p.m.dir)+"/") {
			warnings = append(warnings, "backup.to is inside the data directory, so the backups would be lost together with the data")
		} else if !filepath.IsAbs(folder) {
			warnings = append(warnings, "backup.to is a relative path, so a service would store the backups in its data directory; use an absolute one")
		}
	}
	return warnings
}

// unexpanded matches a path that was written for a shell, as in ~/backups or s3://${BUCKET}/.
var unexpanded = regexp.MustCompile(`^~|\$[A-Za-z_{(]`)

// checkPaths returns an error if a place where the server writes would get a literal ~ or $ in its name. Paths that it only reads
// fail by themselves.
func (c Config) checkPaths() error {
	var errs []error
	for _, setting := range [][2]string{{"data", c.Data}, {"backup.to", c.Backup.To}, {"filter.dir", c.Filter.Dir}} {
		if key, path := setting[0], setting[1]; unexpanded.MatchString(path) {
			errs = append(errs, fmt.Errorf("%s %.200q: neither ~ nor variables are expanded; write the whole path, or set %s", key, path, config.Variable(key)))
		}
	}
	return errors.Join(errs...)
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
	err = errors.Join(err, m.keyStore(tokenkey.Chat).CheckPrivate())
	for _, name := range ed25519Keys {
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
