package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"syscall"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// isLoopback reports whether a host, with or without a port, can only be reached from
// this machine.
func isLoopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// addToPort adds n to the port of an address. Port 0 stays 0.
func addToPort(addr string, n int) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("address %q: want host:port: %w", addr, err)
	}

	number, err := strconv.Atoi(port)
	if err != nil || number < 0 || number+n > 65535 {
		return "", fmt.Errorf("address %q: the port must be a number up to 65535", addr)
	}

	if number > 0 {
		number += n
	}
	return net.JoinHostPort(host, strconv.Itoa(number)), nil
}

// listen opens a listener. Its error names the flag to change.
func listen(ctx context.Context, addr, flag string) (net.Listener, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("%s is in use by another program: choose another address with %s (port 0 chooses a free one)", addr, flag)
	case err != nil:
		return nil, fmt.Errorf("listen for %s: %w", flag, err)
	}
	return listener, nil
}

// checkFree checks that an address can be listened on. Its error names the flag to change.
func checkFree(ctx context.Context, addr, flag string) error {
	listener, err := listen(ctx, addr, flag)
	if err != nil {
		return err
	}
	return listener.Close()
}

// avoidBusyPorts moves the addresses that the user has not chosen, if other programs use
// their ports, and says so. It never moves an address that the user has chosen.
func avoidBusyPorts(ctx context.Context, cfg Config, origins config.Origins, stdout io.Writer) Config {
	// move shifts the address of one flag. A flag stands for several ports: one for each region, and one
	// at each of the given offsets from the address. All of them must be free.
	move := func(key string, address *string, offsets ...int) {
		if origins[key] != "default" {
			return
		}

		for i := range cfg.regions() {
			offsets = append(offsets, i*portStep)
		}

		// Find the smallest shift at which all ports are free.
		for shift := 0; shift <= maxShift; shift += shiftStep {
			if slices.ContainsFunc(offsets, func(offset int) bool { return isBusy(ctx, *address, shift+offset) }) {
				continue
			}

			if moved, err := addToPort(*address, shift); err == nil && shift > 0 {
				fmt.Fprintf(stdout, "another program uses the default ports of --%s %s; using %s\n", key, *address, moved)
				*address = moved
			}
			return
		}
	}

	move("http", &cfg.HTTP, consoleOffset)
	move("tcp", &cfg.TCP)
	return cfg
}

// isBusy reports whether the port that is n above that of address cannot be listened on.
func isBusy(ctx context.Context, address string, n int) bool {
	address, err := addToPort(address, n)
	return err != nil || checkFree(ctx, address, "") != nil
}
