package enroll

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	alpn = "barrage-enroll/1"

	maxMessage     = 64 << 10 // in bytes
	maxExchanges   = 32       // at once; callers are not authenticated yet
	requestTimeout = 3 * time.Second
	timeout        = 10 * time.Second // of a whole exchange
)

type request struct {
	Name  string `json:"name"`
	Token string `json:"token,omitempty"` // empty: a renewal

	AccessSettings access.Set `json:"guards,omitempty"` // of a joining machine; empty: they are not checked

	// If one of these is set, the other fields are not used.
	TokenKeys  *KeysRequest `json:"token_keys,omitempty"`
	AdminKeys  *KeysRequest `json:"admin_keys,omitempty"`
	CAs        bool         `json:"cas,omitempty"`
	SettingsOf []string     `json:"settings_of,omitempty"` // names of core machines
}

type response struct {
	Grant     *Grant `json:"grant,omitempty"`
	Error     string `json:"error,omitempty"`
	Temporary bool   `json:"temporary,omitempty"`

	TokenKeys *tokenkey.Keys `json:"token_keys,omitempty"`
	CAs       []byte         `json:"cas,omitempty"`

	SettingsOf map[string]HeardSettings `json:"settings_of,omitempty"`
	// SettingsRefused tells a refusal from the error of a server that does not know the request.
	SettingsRefused bool `json:"settings_refused,omitempty"`
}

// A Grant is what a member gets.
type Grant struct {
	Keys  map[string][]byte `json:"keys"`  // files, by name
	Edge  *pki.Certificate  `json:"edge"`  // for the machine's edge
	Cores []string          `json:"cores"` // addresses
}

// A Server admits machines, on a core machine.
type Server struct {
	CA          func() *pki.CA
	Credentials *pki.Credentials // of the core node
	Core        rpc.OperatorClient
	State       func() *rpc.ControlState
	// Keys returns the files that a machine with a role may have.
	Keys func(pki.Role) (map[string][]byte, error)
	// CheckAccessSettings returns a Rejection if a machine with these access settings must not join.
	CheckAccessSettings func(access.Set) error
	Life                time.Duration // of certificates

	TokenKeys, AdminKeys KeyKeeper
	// Heard returns what this machine knows of the settings of another core machine.
	Heard func(name string) HeardSettings
}

// Extension returns the server as a protocol of core's port.
func (s *Server) Extension() *port.Extension {
	slots := make(chan struct{}, maxExchanges)
	return &port.Extension{
		Protocol: alpn,
		TLS: &tls.Config{
			MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
			ClientAuth: tls.RequireAnyClientCert, // proves that the client has the machine's key
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
				key, chain := s.Credentials.SigningKey()
				// Send the CAs' certificates too, because a joining machine has only a hash.
				return &tls.Certificate{PrivateKey: key, Certificate: slices.Concat(chain, decodeAll(s.CA().CertPEM()))}, nil
			},
		},
		Serve: func(ctx context.Context, conn *tls.Conn) {
			select {
			case slots <- struct{}{}:
				s.serve(ctx, conn)
				<-slots
			default:
				// Too many exchanges are running, so this caller gets no response.
			}
		},
	}
}

func (s *Server) serve(ctx context.Context, conn *tls.Conn) {
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return
	}
	var req request
	if err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&req); err != nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	var res response
	var err error
	switch caller := conn.ConnectionState(); {
	case req.TokenKeys != nil:
		res.TokenKeys, err = s.tokenKeys(ctx, s.TokenKeys, *req.TokenKeys, caller)
	case req.AdminKeys != nil:
		res.TokenKeys, err = s.tokenKeys(ctx, s.AdminKeys, *req.AdminKeys, caller)
	case len(req.SettingsOf) > 0:
		res = s.peerSettings(req.SettingsOf, caller)
	case req.CAs:
		res.CAs = s.CA().CertPEM() // no secret: the handshake has sent them too
	default:
		res.Grant, err = s.admit(ctx, req, hash(caller.PeerCertificates[0].RawSubjectPublicKeyInfo))
	}
	if err != nil {
		res = response{Error: err.Error(), Temporary: !errors.As(err, new(Rejection))}
	}

	if conn.SetDeadline(time.Now().Add(requestTimeout)) == nil {
		_ = json.NewEncoder(conn).Encode(res) // the client retries
	}
}

// admit records a join or a renewal in the cluster, and returns the machine's keys and certificate.
// keyHash identifies the caller's public key. The client prints temporary errors after this server's
// address, so "it" in them means this core machine.
func (s *Server) admit(ctx context.Context, req request, keyHash []byte) (*Grant, error) {
	state := s.State()
	if state.GetCluster() == "" {
		return nil, errors.New("it is still starting")
	}

	// A request with a token is a join. One without renews the certificate of an edge.
	role := pki.Edge
	machine := &rpc.Machine{Name: req.Name, Key: keyHash}
	change := &rpc.ChangeMachine{Op: &rpc.ChangeMachine_Renew{Renew: machine}}
	if req.Token != "" {
		t, err := verifyToken(s.CA(), state.GetCluster(), req.Token)
		if err != nil {
			return nil, Rejection(err.Error())
		}
		if err := s.CheckAccessSettings(req.AccessSettings); err != nil { // before the token is spent
			return nil, err
		}

		role = t.Role
		machine.Core = t.Role == pki.Core
		machine.Token = t.ID
		machine.TokenExpiresMs = t.ExpiresMS
		machine.TokenGeneration = t.Generation
		change.Op = &rpc.ChangeMachine_Join{Join: machine}
	} else if !slices.ContainsFunc(state.GetMachines(), func(m *rpc.Machine) bool { return slices.Equal(m.GetKey(), keyHash) }) {
		// Strangers must not cause log entries. This replica may be behind, so the client tries the others.
		return nil, errors.New("it does not know this machine's key; if no core machine does, join again with a new token and an empty directory")
	}

	// Core tells a replacement from the removed machine of its name by the time in the certificate.
	select {
	case <-time.After(time.Until(port.AcceptedFrom(state, req.Name))):
	case <-ctx.Done():
		return nil, errors.New("its clock is behind that of the other machines")
	}

	certificate, err := s.CA().Issue(pki.Edge, req.Name, nil, s.Life)
	if err != nil {
		return nil, Rejection(err.Error())
	}

	res, err := s.Core.SetMachine(ctx, change)
	switch code := protocol.Code(res.GetCode()); {
	case err != nil || code == protocol.Unavailable || code == protocol.NotLeader:
		return nil, errors.New("it has no quorum: " + rpc.Detail(cmp.Or(err, res.Err())))
	case code != protocol.OK:
		return nil, Rejection(res.GetMessage())
	}

	keys, err := s.Keys(role)
	return &Grant{keys, certificate, Addresses(state)}, err
}

// Addresses returns the addresses of a cluster's core nodes.
func Addresses(state *rpc.ControlState) (list []string) {
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			list = append(list, n.GetAddress())
		}
	}
	return list
}
