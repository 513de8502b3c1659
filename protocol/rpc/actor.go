package rpc

import (
	"context"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc/metadata"
)

// MetaActor is the gRPC metadata key for the user on whose behalf a process calls. Only
// some callers may set it: core nodes and federation processes.
const MetaActor = "barrage-actor"

// metaActorBinary replaces MetaActor for names that are not printable ASCII, which gRPC refuses
// under other keys. Older core nodes ignore it, and name only the process.
const metaActorBinary = MetaActor + "-bin"

// OnBehalf returns a context for calls that a user requested. Core's audit log then names
// the user.
func OnBehalf(ctx context.Context, user string) context.Context {
	if strings.ContainsFunc(user, func(r rune) bool { return r < ' ' || r > '~' }) {
		return metadata.AppendToOutgoingContext(ctx, metaActorBinary, user)
	}
	return metadata.AppendToOutgoingContext(ctx, MetaActor, user)
}

// NamedActor returns the user that the caller has named with OnBehalf, or "".
func NamedActor(ctx context.Context) string {
	for _, key := range []string{MetaActor, metaActorBinary} {
		if named := metadata.ValueFromIncomingContext(ctx, key); len(named) > 0 && utf8.ValidString(named[0]) {
			return named[0]
		}
	}
	return ""
}
