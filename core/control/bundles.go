package control

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of stored filter bundles.
const (
	// MaxBundle bounds one bundle, in bytes: 100,000 words are about 1 MiB.
	MaxBundle = 16 << 20
	// MaxChunk is the size of every chunk except a bundle's last one, in bytes. A log entry has one chunk, so other
	// commands of control wait only a few milliseconds for it, and not for the whole bundle.
	MaxChunk = 256 << 10
	// MaxBundles bounds all stored bundles together, in bytes. Every core node stores them, and snapshots include
	// them.
	MaxBundles = 256 << 20

	digestBytes = 32 // SHA-256

	// maxUploads bounds the bundles that no set uses yet.
	maxUploads = 16
	// uploadTTL is how long a bundle that no set uses is kept after its last chunk, in ms.
	uploadTTL = 10 * 60 * 1000
)

// bundle is the information about a stored bundle that is kept in memory. Its chunks are only in the key space.
type bundle struct {
	digest      []byte
	size        uint32
	received    uint32 // <= size
	lastChunkMS int64  // when its last chunk arrived
	refs        int    // number of stages that use it; derived
}

func (b *bundle) complete() bool { return b.received == b.size }

// until returns when a bundle that no set uses expires.
func (b *bundle) until() int64 { return b.lastChunkMS + uploadTTL }

func (c *Control) findBundle(digest []byte) (int, bool) {
	return slices.BinarySearchFunc(c.bundles, digest, func(b *bundle, d []byte) int { return bytes.Compare(b.digest, d) })
}

// putChunk stores the next chunk of a bundle. A chunk that is already stored is not compared, because the proposer
// has checked all chunks against the digest.
func (c *Control) putChunk(in *rpc.PutChunk) *protocol.Error {
	size := in.GetSize()
	chunkSize := uint32(len(in.GetData()))
	switch {
	case len(in.GetDigest()) != digestBytes:
		return protocol.Errorf(protocol.BadArgument, "a bundle's digest must be a SHA-256 of %d bytes", digestBytes)
	case size == 0 || size > MaxBundle:
		return protocol.Errorf(protocol.TooLarge, "the bundle has %d bytes; it must have 1 to %d", size, MaxBundle)
	case in.Offset >= size || in.Offset%c.chunkSize != 0 || chunkSize != min(c.chunkSize, size-in.Offset):
		return protocol.Errorf(protocol.BadArgument,
			"a chunk has %d bytes at offset %d; every chunk except the last one must have %d bytes, in a bundle of %d", chunkSize, in.Offset, c.chunkSize, size)
	}

	i, ok := c.findBundle(in.Digest)
	if !ok {
		if err := c.beginUpload(i, in); err != nil {
			return err
		}
	}

	b := c.bundles[i]
	switch {
	case b.size != in.Size:
		return protocol.Errorf(protocol.BadArgument, "bundle %x has %d bytes, not %d", b.digest[:4], b.size, in.Size)
	case in.Offset > b.received:
		return protocol.Errorf(protocol.BadArgument, "bundle %x: send the chunks in order; the next one is at offset %d", b.digest[:4], b.received)
	case in.Offset == b.received:
		c.put(chunkKey(b.digest, in.Offset), in.Data)
		b.received += uint32(len(in.Data))
	case b.refs > 0:
		return nil // the chunk is a repeat, and a bundle in use has no expiry to postpone
	}

	b.lastChunkMS = c.time
	c.nextExpiry = min(c.nextExpiry, b.until())
	c.storeBundle(b)
	return nil
}

// beginUpload adds a bundle without any chunks, at index i of c.bundles.
func (c *Control) beginUpload(i int, in *rpc.PutChunk) *protocol.Error {
	uploads := 0
	total := uint64(in.Size)
	for _, b := range c.bundles {
		total += uint64(b.size)
		if b.refs == 0 {
			uploads++
		}
	}

	switch {
	case in.Offset != 0:
		return protocol.Errorf(protocol.BadArgument, "bundle %x: send the chunks in order; the first one is at offset 0", in.Digest[:4])
	case uploads >= maxUploads:
		return protocol.Errorf(protocol.Overloaded,
			"%d uploaded bundles are not used by any set, which is the limit: use them, or wait %d minutes until they expire", uploads, uploadTTL/60_000)
	case total > MaxBundles:
		return protocol.Errorf(protocol.Overloaded,
			"all bundles together would exceed the limit of %d bytes: remove sets, or push for all regions, which replaces earlier stages", MaxBundles)
	}

	c.bundles = slices.Insert(c.bundles, i, &bundle{digest: in.Digest, size: in.Size})
	return nil
}

// addRefs adds delta to the reference counts of the bundles that a filter set uses. Call dropUnused after all changes, to
// delete bundles without references.
func (c *Control) addRefs(set *rpc.FilterSet, delta int) {
	for _, s := range set.GetStages() {
		if i, ok := c.findBundle(s.Digest); ok {
			c.bundles[i].refs += delta
		}
	}
}

// dropUnused deletes the bundles of removed stages if nothing else uses them.
func (c *Control) dropUnused(old *rpc.FilterSet) {
	for _, s := range old.GetStages() {
		if i, ok := c.findBundle(s.Digest); ok && c.bundles[i].refs == 0 {
			c.dropBundle(i)
		}
	}
}

func (c *Control) dropBundle(i int) {
	digest := c.bundles[i].digest
	c.bundles = slices.Delete(c.bundles, i, i+1)
	c.batch.Delete(bundleKey(digest))
	c.batch.DeleteRange(chunkKey(digest, 0), machine.PrefixEnd(append([]byte{keyChunk}, digest...)))
}

// expireUploads deletes the bundles that no set has used in time.
func (c *Control) expireUploads() {
	for i := len(c.bundles) - 1; i >= 0; i-- {
		switch b := c.bundles[i]; {
		case b.refs > 0:
		case c.time > b.until():
			c.dropBundle(i)
		default:
			c.nextExpiry = min(c.nextExpiry, b.until())
		}
	}
}

// Bundle returns the size of a bundle, whether it is completely stored, and whether a set uses it.
func (c *Control) Bundle(digest []byte) (size uint32, complete, used bool) {
	i, ok := c.findBundle(digest)
	if !ok {
		return 0, false, false
	}
	return c.bundles[i].size, c.bundles[i].complete(), c.bundles[i].refs > 0
}

// ReadChunk returns the chunk of a bundle that begins at offset. ok is false if it does not exist. r reads the key
// space of a Control.
func ReadChunk(r machine.Reader, digest []byte, offset uint32) (data []byte, ok bool, err error) {
	if len(digest) != digestBytes {
		return nil, false, nil
	}

	key := chunkKey(digest, offset)
	value, ok, err := r.Get(key)
	if !ok || err != nil {
		return nil, false, err
	}
	data, err = machine.OpenValue(key, value)
	return data, err == nil, err
}

func bundleKey(digest []byte) []byte { return append([]byte{keyBundle}, digest...) }

func chunkKey(digest []byte, offset uint32) []byte {
	return binary.BigEndian.AppendUint32(append([]byte{keyChunk}, digest...), offset)
}

func (c *Control) storeBundle(b *bundle) {
	content := binary.AppendUvarint(nil, uint64(b.size))
	content = binary.AppendUvarint(content, uint64(b.received))
	c.put(bundleKey(b.digest), binary.AppendUvarint(content, uint64(b.lastChunkMS)))
}

// loadBundle reads a record of storeBundle.
func (c *Control) loadBundle(key, content []byte) bool {
	var v [3]uint64
	for i := range v {
		n := 0
		v[i], n = binary.Uvarint(content)
		if n <= 0 {
			return false
		}
		content = content[n:]
	}

	size, received, last := v[0], v[1], v[2]
	b := &bundle{digest: bytes.Clone(key[1:]), size: uint32(size), received: uint32(received), lastChunkMS: int64(last)}
	c.bundles = append(c.bundles, b)

	inRange := size <= MaxBundle && received <= size && last <= maxTime
	return inRange && len(b.digest) == digestBytes && len(content) == 0
}
