// Package socket reads and writes TCP connections at less cost.
//
// Go treats every system call as one that may block. In a process that was idle, it wakes the runtime's monitor thread,
// which then polls every 20 µs. For a single small message, that costs more than the call. Go's sockets never block,
// so this package calls the kernel without telling the scheduler. Waiting and deadlines stay with package net.
package socket

import "net"

// Listener returns ln with Direct applied to the connections that it accepts.
func Listener(ln net.Listener) net.Listener { return listener{ln} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return Direct(c), err
}
