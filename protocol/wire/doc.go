// Package wire has the frames of the client protocol, generated from wire.proto.
package wire
