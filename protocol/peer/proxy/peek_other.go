//go:build !unix

package proxy

import (
	"errors"
	"net"
)

const canPeek = false

func peek(*net.TCPConn, func([]byte) bool) error { return errors.ErrUnsupported }
