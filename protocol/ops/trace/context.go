package trace

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
)

// Context identifies a message's trace, and the span that is the parent of the next ones.
// It is sent beside the message.
type Context struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool
}

// Lengths of an encoded context: between processes, and as a traceparent.
const (
	contextBytes = 1 + 16 + 8 + 1 // version, trace, span, flags
	parentChars  = 2 + 1 + 32 + 1 + 16 + 1 + 2
)

// The layout of a context between processes.
const (
	binaryVersion = 0

	traceOffset = 1
	spanOffset  = traceOffset + 16
	flagsOffset = spanOffset + 8

	noFlags     = 0
	sampledFlag = 1
)

// Valid reports whether there is a trace. An id of zeros means none.
func (c Context) Valid() bool { return c.Trace != [16]byte{} && c.Span != [8]byte{} }

// ID returns the trace's id in the usual hexadecimal form.
func (c Context) ID() string { return hex.EncodeToString(c.Trace[:]) }

// Bytes encodes the context for other processes.
func (c Context) Bytes() []byte {
	b := append(make([]byte, 0, contextBytes), binaryVersion)
	b = append(append(b, c.Trace[:]...), c.Span[:]...)
	if c.Sampled {
		return append(b, sampledFlag)
	}
	return append(b, noFlags)
}

// Read decodes the output of Bytes. Later versions may append more fields.
func Read(b []byte) (c Context, ok bool) {
	if len(b) < contextBytes {
		return Context{}, false
	}
	copy(c.Trace[:], b[traceOffset:])
	copy(c.Span[:], b[spanOffset:])
	c.Sampled = b[flagsOffset]&sampledFlag != 0
	return c, c.Valid()
}

// Parse reads a traceparent by the W3C's Trace Context, section 3.2. For versions after
// 00 it reads only the fields that 00 has.
// An example is 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01: version, trace, span and flags.
func Parse[T string | []byte](text T) (c Context, ok bool) {
	s := string(text)
	if len(s) < parentChars || s[2] != '-' || s[35] != '-' || s[52] != '-' {
		return Context{}, false
	}

	var version, flags [1]byte
	laterVersion := s[:2] != "00"
	validEnd := len(s) == parentChars || laterVersion && s[parentChars] == '-'
	if !validEnd || s[:2] == "ff" {
		return Context{}, false
	}

	for _, part := range []struct {
		to   []byte
		text string
	}{{version[:], s[:2]}, {c.Trace[:], s[3:35]}, {c.Span[:], s[36:52]}, {flags[:], s[53:55]}} {
		if !lowerHex(part.text) {
			return Context{}, false
		}
		_, _ = hex.Decode(part.to, []byte(part.text)) // checked above to be hexadecimal
	}

	c.Sampled = flags[0]&sampledFlag != 0
	return c, c.Valid()
}

// Header is the name of the HTTP header and of gRPC's metadata that carry a context.
const Header = "traceparent"

type contextKey struct{}

// Into returns a ctx whose requests to other services belong to the trace, if there is one.
func (c Context) Into(ctx context.Context) context.Context {
	if !c.Valid() {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, fmt.Sprintf("00-%x-%x-%02x", c.Trace, c.Span, c.Bytes()[contextBytes-1]))
}

// Parent returns the Header for a request with ctx. ok is false if it belongs to no trace.
func Parent(ctx context.Context) (value string, ok bool) {
	value, ok = ctx.Value(contextKey{}).(string)
	return value, ok
}

func lowerHex(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// begin returns the context of a new span: in the trace of its parent, or in a new trace.
func begin(parent Context) Context {
	c := Context{Trace: parent.Trace, Sampled: true}
	for c.Trace == [16]byte{} {
		fill(c.Trace[:8])
		fill(c.Trace[8:])
	}
	for c.Span == [8]byte{} {
		fill(c.Span[:])
	}
	return c
}

func fill(b []byte) { binary.LittleEndian.PutUint64(b, rand.Uint64()) }
