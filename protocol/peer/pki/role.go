package pki

import (
	"fmt"
	"log/slog"
)

// LoadRole is Load for a server that needs a certificate of one role. Its errors say how to get one.
func LoadRole(dir string, role Role, log *slog.Logger) (*Credentials, error) {
	c, err := Load(dir, log)
	if err == nil && c.Identity().Role != role {
		err = fmt.Errorf("%s contains the certificate of %s, but its role must be %s; each process needs its own directory", dir, c.Identity(), role)
	}
	if err != nil {
		return nil, fmt.Errorf("tls: %w; create a certificate with: barrage cert issue --role %s --name NAME --out DIR", err, role)
	}
	return c, nil
}
