package rpc

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
)

// Explain turns the error of a call to a core node into a message for the user of a
// command: what happened, and what to check. Errors that are not from gRPC are returned
// unchanged.
func Explain(err error, server string) error {
	st, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	detail := Detail(err)
	switch st.Code() { //nolint:exhaustive // other errors are clear enough
	case codes.Unavailable:
		if why, ok := strings.CutPrefix(detail, "authentication handshake failed: "); ok {
			why, _, _ = strings.Cut(why, " (possibly because of") // drop Go's guess at the reason

			remedy := "Check that the certificate in --tls is from the same CA, and that --server is the port of a core node"
			if strings.Contains(why, "x509: certificate has expired") { // gRPC keeps only the error's text
				remedy = "Renew that node's certificate as in the runbook certificate-expires, or correct this machine's clock"
			}
			return fmt.Errorf("the TLS handshake with core node %s failed: %s. %s", server, why, remedy)
		}
		if strings.HasPrefix(detail, "core node ") { // it has responded
			return errors.New(detail)
		}
		return fmt.Errorf("cannot reach core node %s: %s. Check that it is running, or choose another one with --server", server, detail)
	case codes.DeadlineExceeded:
		return fmt.Errorf("core node %s did not answer in time. Check with barrage core status that every shard has a leader, "+
			"ask another node with --server, or wait longer with --timeout. If you asked for a change, it may still have been made", server)
	case codes.PermissionDenied, codes.Unauthenticated:
		return fmt.Errorf("refused: %s. These commands need a certificate of role operator (--tls)", detail)
	case codes.Unimplemented:
		return fmt.Errorf("core node %s does not support this call, because it runs an older version", server)
	case codes.Canceled:
		return errors.New("interrupted")
	}
	return fmt.Errorf("core node %s: %s", server, detail)
}

// Detail returns the cause of a failed call in the words of the other side or the
// network. gRPC wraps network errors in two layers of its own text, which Detail removes.
func Detail(err error) string {
	detail := status.Convert(err).Message()
	if rest, ok := strings.CutPrefix(detail, `connection error: desc = "`); ok {
		detail = strings.TrimSuffix(rest, `"`)
	}
	for _, layer := range []string{"transport: ", "Error while dialing: "} {
		detail = strings.TrimPrefix(detail, layer)
	}
	return detail
}

// Err returns control's refusal as a *protocol.Error, or nil if the change was made.
func (r *ControlResult) Err() error {
	if code := protocol.Code(r.GetCode()); code != protocol.OK {
		return &protocol.Error{Code: code, Message: r.GetMessage()}
	}
	return nil
}
