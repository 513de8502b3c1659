// Package mesh lets an xDS control plane decide which process serves a name. Targets have
// the form xds:///NAME, and gRPC resolves them itself, without a sidecar. The control
// plane sets weights, localities and outlier detection; Barrage still verifies the
// identity of each peer. The xDS client is in package mesh/xds, which a program must
// import.
package mesh

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"google.golang.org/grpc/credentials"
)

const scheme = "xds:"

// The variables in which gRPC looks for the control plane's address and for its
// credentials. gRPC reads them once, when the process starts.
const (
	bootstrapFile   = "GRPC_XDS_BOOTSTRAP"
	bootstrapConfig = "GRPC_XDS_BOOTSTRAP_CONFIG"
)

// ErrNoBootstrap: an address is an xds:/// target, but no control plane is configured.
var ErrNoBootstrap = errors.New("no xDS control plane is configured: set " + bootstrapFile + " to a bootstrap file, or " + bootstrapConfig + " to its content")

// ErrNotBuilt: this program was built without package mesh/xds.
var ErrNotBuilt = errors.New("this program was built without xDS support; use the program barrage, which has it")

// credentialsOf is the function that package mesh/xds has registered.
var credentialsOf func(own credentials.TransportCredentials) (credentials.TransportCredentials, error)

// Register is called by package mesh/xds when the program starts.
func Register(f func(own credentials.TransportCredentials) (credentials.TransportCredentials, error)) {
	credentialsOf = f
}

// Target reports whether a control plane resolves an address.
func Target(address string) bool { return strings.HasPrefix(address, scheme) }

// Check returns an error for a target that cannot work.
func Check(target string) error {
	u, err := url.Parse(target)
	if err != nil || !Target(target) || strings.Trim(u.Path, "/") == "" {
		return errors.New("use xds:///NAME, with the service's name in the control plane")
	}
	if credentialsOf == nil {
		return ErrNotBuilt
	}
	if os.Getenv(bootstrapConfig) != "" {
		return nil
	}
	file := os.Getenv(bootstrapFile)
	if file == "" {
		return ErrNoBootstrap
	}
	if _, err := os.Stat(file); err != nil {
		return fmt.Errorf("%s: %w", bootstrapFile, err)
	}
	return nil
}

// Credentials returns the credentials that the control plane requests, or own if it requests
// none. It never returns plain text.
func Credentials(own credentials.TransportCredentials) (credentials.TransportCredentials, error) {
	if credentialsOf == nil {
		return nil, ErrNotBuilt
	}
	return credentialsOf(own)
}
