package idle

import (
	"encoding/binary"
	"errors"
)

// MaxEncoded is the length of the longest encoding of Counts, in bytes. Most have less
// than 100 bytes.
const MaxEncoded = 2*binary.MaxVarintLen32 + Bins*(1+2*binary.MaxVarintLen32)

// Append encodes the counts. Epoch and Hour come first, as varints. Then each bin has one byte with the number of
// empty bins that were skipped before it, followed by Alive and Dead as varints.
func (c Counts) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(c.Epoch))
	b = binary.AppendUvarint(b, uint64(c.Hour))

	previousBin := -1
	for _, bin := range c.Bins {
		b = append(b, byte(int(bin.At)-previousBin-1))
		b = binary.AppendUvarint(b, uint64(bin.Alive))
		b = binary.AppendUvarint(b, uint64(bin.Dead))
		previousBin = int(bin.At)
	}
	return b
}

var errCounts = errors.New("counts of idle connections are damaged, or from another version")

// Parse reads the output of Append and refuses everything else.
func Parse(b []byte) (c Counts, err error) {
	if len(b) > MaxEncoded {
		return Counts{}, errCounts
	}

	// readUvarint consumes a number from b. If the number is invalid, it sets err and discards the rest of b.
	readUvarint := func(limit uint64) uint32 {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > limit || n > 1 && b[n-1] == 0 { // a last byte of 0 means that the varint is not minimal
			err = errCounts
			b = nil
			return 0
		}
		b = b[n:]
		return uint32(v)
	}

	c.Epoch = readUvarint(1<<32 - 1)
	c.Hour = readUvarint(1<<32 - 1)
	at := -1
	for len(b) > 0 {
		at += int(b[0]) + 1
		b = b[1:]
		bin := Bin{At: uint8(at), Alive: readUvarint(maxCount), Dead: readUvarint(maxCount)}
		if at >= Bins || bin.Alive == 0 && bin.Dead == 0 {
			err = errCounts
		}
		if err != nil {
			break
		}
		c.Bins = append(c.Bins, bin)
	}

	if err != nil {
		return Counts{}, err
	}
	return c, nil
}
