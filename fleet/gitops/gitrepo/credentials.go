package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/http"
	"github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/net/proxy"
)

type credentials struct {
	auth                 transport.AuthMethod
	ca, certificate, key []byte
	proxy                transport.ProxyOptions
}

// secretEntries are the names that Flux uses.
var secretEntries = []string{"username", "password", "bearerToken", "ca.crt", "caFile", "tls.crt", "tls.key", "identity", "known_hosts"}

// readCredentials reads the credentials for the URL remote from a Secret mounted at dir. If dir is "", there are none.
func readCredentials(dir, remote string) (c credentials, err error) {
	endpoint, err := transport.NewEndpoint(remote)
	if err != nil || dir == "" {
		return c, err
	}

	secret := map[string]string{}
	for _, name := range secretEntries {
		if text, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			secret[name] = strings.TrimRight(string(text), "\r\n")
		} else if !errors.Is(err, fs.ErrNotExist) {
			return c, err
		}
	}

	switch {
	case len(secret) == 0:
		return c, fmt.Errorf("%s has no Git credentials; want username and password, bearerToken, or identity and known_hosts", dir)
	case endpoint.Protocol == "ssh":
		return sshCredentials(dir, secret, endpoint)
	case secret["bearerToken"] != "":
		c.auth = &http.TokenAuth{Token: secret["bearerToken"]}
	case secret["password"] != "":
		c.auth = &http.BasicAuth{Username: cmp.Or(secret["username"], endpoint.User, "git"), Password: secret["password"]}
	}

	c.ca = []byte(cmp.Or(secret["ca.crt"], secret["caFile"]))
	c.certificate = []byte(secret["tls.crt"])
	c.key = []byte(secret["tls.key"])
	return c, nil
}

func sshCredentials(dir string, secret map[string]string, endpoint *transport.Endpoint) (c credentials, err error) {
	if secret["identity"] == "" || secret["known_hosts"] == "" {
		return c, fmt.Errorf("ssh needs identity and known_hosts in %s", dir)
	}

	keys, err := ssh.NewPublicKeys(cmp.Or(endpoint.User, "git"), []byte(secret["identity"]), secret["password"])
	if err != nil {
		return c, fmt.Errorf("identity in %s: %w", dir, err)
	}

	hosts, err := ssh.NewKnownHostsDb(filepath.Join(dir, "known_hosts"))
	if err != nil {
		return c, err
	}
	keys.HostKeyCallback = hosts.HostKeyCallback()
	address := net.JoinHostPort(strings.Trim(endpoint.Host, "[]"), strconv.Itoa(cmp.Or(endpoint.Port, ssh.DefaultPort)))
	keys.HostKeyAlgorithms = hosts.HostKeyAlgorithms(address)
	return credentials{auth: keys, proxy: withDeadline()}, nil
}

// withDeadline returns options for a pseudo-proxy that only sets a deadline on the connection. go-git ignores the
// context during an SSH handshake, so a silent server would block it forever, and it has no other hook for dialing.
var withDeadline = sync.OnceValue(func() transport.ProxyOptions {
	proxy.RegisterDialerType("deadline", func(*url.URL, proxy.Dialer) (proxy.Dialer, error) { return deadlineDialer{}, nil })
	return transport.ProxyOptions{URL: "deadline://"}
})

type deadlineDialer struct{}

func (d deadlineDialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

func (deadlineDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := proxy.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return conn, conn.SetDeadline(time.Now().Add(transferTimeout))
}
