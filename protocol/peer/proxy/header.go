package proxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// The two versions of the PROXY protocol's header.
const (
	// Version 1 is a line: PROXY TCP4 SOURCE DESTINATION SOURCE-PORT DESTINATION-PORT.
	textMark = "PROXY "
	maxText  = 107 // bytes, as the protocol defines
	// Version 2 has the mark, a command, a family, and two bytes with the length of the rest:
	// the same four values, and then extensions (TLVs).
	binaryMark  = "\r\n\r\n\x00\r\nQUIT\n"
	binaryFixed = len(binaryMark) + 4

	commandLocal, commandProxy = 0x20, 0x21
	familyTCP4, familyTCP6     = 0x11, 0x21
)

var (
	errNoHeader   = errors.New("no header")
	errIncomplete = errors.New("the header is incomplete")
)

// A header is what a proxy sends before the client's bytes.
type header struct {
	size   int            // in bytes, with the extensions: 64 KiB at most
	client netip.AddrPort // not valid if the proxy names none, as in a health check
}

// parseHeader reads the header at the start of b. It never needs more than maxText bytes.
func parseHeader(b []byte) (header, error) {
	switch {
	case bytes.HasPrefix(b, []byte(textMark)):
		return parseText(b)
	case bytes.HasPrefix(b, []byte(binaryMark)):
		return parseBinary(b)
	case bytes.HasPrefix([]byte(textMark), b), bytes.HasPrefix([]byte(binaryMark), b):
		return header{}, errIncomplete
	}
	return header{}, errNoHeader
}

func hasMark(b []byte) bool {
	return bytes.HasPrefix(b, []byte(textMark)) || bytes.HasPrefix(b, []byte(binaryMark))
}

func parseText(b []byte) (header, error) {
	line, _, whole := strings.Cut(string(b[:min(len(b), maxText)]), "\r\n")
	switch {
	case !whole && len(b) < maxText:
		return header{}, errIncomplete
	case !whole:
		return header{}, fmt.Errorf("the line has more than %d bytes", maxText)
	}

	size := len(line) + 2
	words := strings.Split(line, " ")
	if words[1] == "UNKNOWN" {
		return header{size: size}, nil
	}
	if len(words) != 6 || words[1] != "TCP4" && words[1] != "TCP6" {
		return header{}, errors.New("want TCP4 or TCP6, two addresses and two ports")
	}

	ip, badIP := netip.ParseAddr(words[2])
	port, badPort := strconv.ParseUint(words[4], 10, 16)
	return header{size, canonical(ip, uint16(port))}, errors.Join(badIP, badPort)
}

func parseBinary(b []byte) (header, error) {
	if len(b) < binaryFixed {
		return header{}, errIncomplete
	}

	// The mark takes bytes 0 to 11. rest contains the source and destination addresses, and then their two-byte ports.
	command := b[12]
	family := b[13]
	length := int(binary.BigEndian.Uint16(b[14:]))
	rest := b[binaryFixed:]
	width := 4 // of an address
	if family == familyTCP6 {
		width = 16
	}

	switch {
	case command != commandLocal && command != commandProxy:
		return header{}, fmt.Errorf("unknown version or command %#x", command)
	case command == commandLocal, family != familyTCP4 && family != familyTCP6:
		return header{size: binaryFixed + length}, nil
	case length < 2*width+4:
		return header{}, fmt.Errorf("%d bytes are too few for two addresses and two ports", length)
	case len(rest) < 2*width+4:
		return header{}, errIncomplete
	}

	ip, _ := netip.AddrFromSlice(rest[:width])
	return header{binaryFixed + length, canonical(ip, binary.BigEndian.Uint16(rest[2*width:]))}, nil
}
