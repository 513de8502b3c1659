// Package bundle makes and opens bundles: signed, versioned word lists. It has no
// clock and no I/O: keys, bytes and times are arguments.
//
// The format is, with offsets and sizes in bytes and integers in big endian:
//
//	 0  8  magic "brgrules"
//	 8  2  format version: 2 if an entry is exact, else 1
//	10  4  size of the header
//	14  4  size of the compressed lists
//	18  4  their size before compression
//	22     header (see header.go)
//	       lists in their canonical form (filter.AppendList, and match.go), each
//	       after its size as a uvarint; DEFLATE (RFC 1951)
//	    4  CRC-32C of everything before it: shows damage even if the key is unknown
//	    1  0: not signed, nothing follows; 1: Ed25519 (RFC 8032)
//	   64  signature over everything before it
//
// The signature is checked before anything is decompressed.
package bundle

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/barrage-im/barrage/filter"
)

// Limits of bundles.
const (
	// MaxBundle is the maximum size of a bundle, in bytes. Every edge fetches it, and
	// every core node stores it. 100,000 words take about 1 MiB.
	MaxBundle = 16 << 20
	// MaxLists is the maximum number of lists in a bundle.
	MaxLists = 64
)

// Errors of Open, for errors.Is.
var (
	ErrUnsigned  = errors.New("the bundle is not signed")
	ErrUntrusted = errors.New("no trusted key signed the bundle")
	ErrCorrupt   = errors.New("the bundle is damaged")
	ErrNewer     = errors.New("the bundle has a newer format than this program supports")
	ErrTooLarge  = errors.New("the bundle is too large")
)

// Modes that a manifest may suggest.
const (
	Enforce = "enforce"
	Report  = "report" // verdicts are only reported
)

// Manifest describes a bundle.
type Manifest struct {
	Name      string // name of the set; filter.CheckName must accept it
	Version   uint64 // grows with each bundle of the same name; never 0
	CreatedMS int64  // Unix time in milliseconds
	Mode      string // suggested: Enforce (also when empty) or Report
	KeyID     string // of the key that signed the bundle, set by Make; empty: not signed
	Lists     []ListInfo
}

// ListInfo describes one of a bundle's lists. Make sets it.
type ListInfo struct {
	Name, Language, License string
	Entries                 int // allowed words included
	Allowed                 int
}

// Bundle is an open bundle.
type Bundle struct {
	Manifest
	Lists  []*filter.List
	Digest [sha256.Size]byte // SHA-256 of the whole bundle
	Size   int               // in bytes
}

// Entries returns the entries of all lists in order, for filter.Compile.
func (b *Bundle) Entries() []filter.Entry {
	n := 0
	for _, l := range b.Lists {
		n += len(l.Entries)
	}

	all := make([]filter.Entry, 0, n)
	for _, l := range b.Lists {
		all = append(all, l.Entries...)
	}
	return all
}

// List returns the list of the entry at an index of Entries, or nil.
func (b *Bundle) List(entry uint32) *filter.List {
	i := int(entry)
	for _, l := range b.Lists {
		if i < len(l.Entries) {
			return l
		}
		i -= len(l.Entries)
	}
	return nil
}

const (
	magic        = "brgrules"
	newestFormat = 2
	preambleSize = 22 // bytes before the header
	maxHeader    = 64 << 10

	checksumSize = 4
	kindSize     = 1 // the byte that says unsigned or signed

	// The values of that byte.
	unsigned = 0
	signed   = 1 // Ed25519
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Make makes a bundle and signs it. The same arguments give the same bytes if the program
// is built with the same version of Go. Without a key, the bundle is not signed and Open
// refuses it.
func Make(m Manifest, lists []*filter.List, key ed25519.PrivateKey) ([]byte, error) {
	m.KeyID = ""
	m.Lists = nil
	if key != nil {
		if len(key) != ed25519.PrivateKeySize {
			return nil, fmt.Errorf("the signing key has %d bytes; an Ed25519 key has %d", len(key), ed25519.PrivateKeySize)
		}
		m.KeyID = KeyID(key.Public().(ed25519.PublicKey))
	}

	plain, err := appendLists(nil, &m, lists)
	if err != nil {
		return nil, err
	}
	if err := m.check(); err != nil {
		return nil, err
	}

	header := appendHeader(nil, &m)
	packed, err := deflate(plain)
	if err != nil {
		return nil, err
	}

	b := make([]byte, 0, preambleSize+len(header)+len(packed)+checksumSize+kindSize+ed25519.SignatureSize)
	b = append(b, magic...)
	b = binary.BigEndian.AppendUint16(b, formatOf(lists))
	for _, n := range []int{len(header), len(packed), len(plain)} {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	b = append(b, header...)
	b = append(b, packed...)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))

	if key == nil {
		b = append(b, unsigned)
	} else {
		b = append(b, signed)
		b = append(b, ed25519.Sign(key, b)...)
	}

	if len(b) > MaxBundle {
		return nil, fmt.Errorf("%w: it has %d bytes, and at most %d are allowed: split the lists into several sets", ErrTooLarge, len(b), MaxBundle)
	}
	return b, nil
}

// Open opens a bundle if one of the keys signed it.
func Open(data []byte, keys []ed25519.PublicKey) (*Bundle, error) {
	p, err := split(data)
	if err != nil {
		return nil, err
	}
	if p.signature == nil {
		return nil, ErrUnsigned
	}

	for _, key := range keys {
		if len(key) == ed25519.PublicKeySize && KeyID(key) == p.manifest.KeyID {
			if !ed25519.Verify(key, p.body, p.signature) {
				return nil, fmt.Errorf("%w: it names key %s, but this key did not make the signature", ErrUntrusted, p.manifest.KeyID)
			}
			return p.open(data)
		}
	}
	return nil, fmt.Errorf("%w: it names key %s, which is not one of the %d trusted keys", ErrUntrusted, p.manifest.KeyID, len(keys))
}

// Unverified opens a bundle without checking the signature. Use it only to show a bundle,
// never to apply the rules.
func Unverified(data []byte) (*Bundle, error) {
	p, err := split(data)
	if err != nil {
		return nil, err
	}
	return p.open(data)
}

// ReadManifest checks a bundle's checksum and returns its manifest. It neither checks the
// signature nor unpacks the lists, so it needs little memory.
func ReadManifest(data []byte) (Manifest, error) {
	p, err := split(data)
	return p.manifest, err
}

// Is reports whether data begins like a bundle.
func Is(data []byte) bool { return bytes.HasPrefix(data, []byte(magic)) }

// sections are the parts of a bundle. The checksum is correct, but the lists are still
// compressed.
type sections struct {
	manifest  Manifest
	packed    []byte
	plainSize int    // size of the lists before compression
	body      []byte // the bytes that are signed
	signature []byte // nil: not signed
}

// split checks the sizes and the checksum of a bundle. The package comment has the offsets.
func split(data []byte) (p sections, err error) {
	if len(data) > MaxBundle {
		return p, fmt.Errorf("%w: it has %d bytes, and at most %d are allowed", ErrTooLarge, len(data), MaxBundle)
	}
	if !Is(data) {
		return p, fmt.Errorf("%w: it does not begin like a bundle", ErrCorrupt)
	}
	if len(data) < preambleSize+checksumSize+kindSize {
		return p, fmt.Errorf("%w: it is truncated", ErrCorrupt)
	}
	if v := binary.BigEndian.Uint16(data[8:]); v > newestFormat {
		return p, fmt.Errorf("%w: version %d instead of %d", ErrNewer, v, newestFormat)
	} else if v == 0 {
		return p, fmt.Errorf("%w: format version 0", ErrCorrupt)
	}

	headerSize := int64(binary.BigEndian.Uint32(data[10:]))
	packedSize := int64(binary.BigEndian.Uint32(data[14:]))
	plainSize := int64(binary.BigEndian.Uint32(data[18:]))
	if headerSize > maxHeader || plainSize > filter.MaxSource {
		return p, fmt.Errorf("%w: a header of %d bytes, lists of %d; at most %d and %d are allowed", ErrTooLarge, headerSize, plainSize, maxHeader, filter.MaxSource)
	}

	end := preambleSize + headerSize + packedSize // end of the part that the checksum covers
	signatureStart := end + checksumSize + kindSize
	signatureSize := int64(len(data)) - signatureStart
	if signatureSize < 0 {
		return p, fmt.Errorf("%w: it is truncated", ErrCorrupt)
	}
	if crc32.Checksum(data[:end], castagnoli) != binary.BigEndian.Uint32(data[end:]) {
		return p, fmt.Errorf("%w: wrong checksum", ErrCorrupt)
	}

	switch kind := data[end+checksumSize]; {
	case kind == unsigned && signatureSize == 0:
	case kind == signed && signatureSize == ed25519.SignatureSize:
		p.signature = data[signatureStart:]
	default:
		return p, fmt.Errorf("%w: the signature has %d bytes, which is not a valid size", ErrCorrupt, signatureSize)
	}

	p.body = data[:signatureStart]
	p.packed = data[preambleSize+headerSize : end]
	p.plainSize = int(plainSize)
	if p.manifest, err = parseHeader(data[preambleSize : preambleSize+headerSize]); err != nil {
		return p, err
	}

	// The manifest must name a key if the bundle is signed, and only then.
	if (p.signature == nil) != (p.manifest.KeyID == "") {
		return p, fmt.Errorf("%w: key %q, but a signature of %d bytes", ErrCorrupt, p.manifest.KeyID, len(p.signature))
	}
	return p, nil
}

func (p *sections) open(data []byte) (*Bundle, error) {
	plain, err := inflate(p.packed, p.plainSize)
	if err != nil {
		return nil, err
	}
	lists, err := parseLists(plain, &p.manifest)
	if err != nil {
		return nil, err
	}
	return &Bundle{Manifest: p.manifest, Lists: lists, Digest: sha256.Sum256(data), Size: len(data)}, nil
}
