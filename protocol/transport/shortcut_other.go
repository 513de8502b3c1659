//go:build !linux

package transport

import "net"

func (*WebSocket) shortcut(ln net.Listener) net.Listener { return ln }
