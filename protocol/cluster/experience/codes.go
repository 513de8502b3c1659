package experience

import "github.com/barrage-im/barrage/protocol"

// RefusalOf returns the reason for a connect or a join that has ended with a code, if that looks like the client's fault.
func RefusalOf(code protocol.Code) (reason Reason, isRefusal bool) {
	switch code {
	case protocol.CloseUnauthenticated, protocol.CloseTokenExpired:
		return Token, true
	case protocol.CloseAddressLimit, protocol.CloseUserConnections:
		return Limit, true
	case protocol.Forbidden:
		return Join, true
	default: // drains and bans are intended, and malformed frames come from no user
		return 0, false
	}
}

// IsShed reports whether the service could not handle a connect or a join that has ended with a code.
func IsShed(code protocol.Code) bool {
	return code == protocol.CloseEdgeFull || code == protocol.CloseOverloaded || code == protocol.CloseInternal || IsFailure(code)
}

// IsFailure reports whether a command was refused through the service's fault.
func IsFailure(code protocol.Code) bool {
	switch code {
	case protocol.Overloaded, protocol.Unavailable, protocol.Timeout, protocol.KeysFull, protocol.DiskFull, protocol.Corrupt, protocol.Unchecked:
		return true
	default:
		return false
	}
}
