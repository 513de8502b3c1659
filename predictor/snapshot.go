package predictor

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/series"
)

// A snapshot is one file. It has snapshotMagic and the SHA-256 of the rest. The rest
// is little-endian: the length of the text that identifies the source (uint16), that
// text, the time of the next step (int64, nanoseconds since 1970), the step (int64,
// nanoseconds), the number of steps (uint32), the number of inputs in each step
// (uint32), the loads and the inputs (float64). Another version has another magic.
const (
	snapshotMagic = "barrage predictor history 1\n"
	snapshotHead  = 8 + 8 + 4 + 4
	maxSource     = 16 << 10 // bytes
	maxSnapshot   = len(snapshotMagic) + sha256.Size + 2 + maxSource + snapshotHead + 8*series.MaxSamples*2
)

var (
	errSnapshot = errors.New("the stored state is damaged")
	errOther    = errors.New("the stored state is from another source or step")
)

// encode returns the content of the file.
func (h *history) encode(source string) []byte {
	source = source[:min(len(source), maxSource)]
	rest := binary.LittleEndian.AppendUint16(nil, uint16(len(source)))
	rest = append(rest, source...)
	rest = binary.LittleEndian.AppendUint64(rest, uint64(h.next.UnixNano()))
	rest = binary.LittleEndian.AppendUint64(rest, uint64(h.step))
	rest = binary.LittleEndian.AppendUint32(rest, uint32(len(h.load)))
	rest = binary.LittleEndian.AppendUint32(rest, uint32(h.inputs()))
	for _, column := range [][]float64{h.load, h.scheduled} {
		for _, v := range column {
			rest = binary.LittleEndian.AppendUint64(rest, math.Float64bits(v))
		}
	}

	sum := sha256.Sum256(rest)
	return slices.Concat([]byte(snapshotMagic), sum[:], rest)
}

// decodeHistory reads the result of encode. It returns errOther if the source or the
// step differs, because the history would otherwise be learnt as if it were this
// demand.
func decodeHistory(b []byte, source string, step time.Duration, inputs int) (*history, error) {
	rest, ok := bytes.CutPrefix(b, []byte(snapshotMagic))
	if !ok || len(rest) < sha256.Size {
		return nil, fmt.Errorf("%w: it does not have the format of this version", errSnapshot)
	}

	sum, rest := rest[:sha256.Size], rest[sha256.Size:]
	if actual := sha256.Sum256(rest); !bytes.Equal(actual[:], sum) {
		return nil, fmt.Errorf("%w: its checksum does not match", errSnapshot)
	}

	if len(rest) < 2 {
		return nil, fmt.Errorf("%w: it is incomplete", errSnapshot)
	}
	n := int(binary.LittleEndian.Uint16(rest))
	rest = rest[2:]
	if len(rest) < n+snapshotHead {
		return nil, fmt.Errorf("%w: it is incomplete", errSnapshot)
	}
	stored := string(rest[:n])
	rest = rest[n:]

	next := time.Unix(0, int64(binary.LittleEndian.Uint64(rest))).UTC()
	h := &history{step: time.Duration(binary.LittleEndian.Uint64(rest[8:])), next: next}
	steps := int(binary.LittleEndian.Uint32(rest[16:]))
	columns := int(binary.LittleEndian.Uint32(rest[20:]))
	rest = rest[snapshotHead:]
	if steps > series.MaxSamples || columns > forecast.MaxInputs || len(rest) != 8*steps*(1+columns) {
		return nil, fmt.Errorf("%w: %d bytes are not %d steps of %d inputs", errSnapshot, len(rest), steps, columns)
	}

	if stored != source[:min(len(source), maxSource)] || h.step != step {
		return nil, fmt.Errorf("%w: %q, every %s", errOther, stored, h.step)
	}
	if !next.Equal(next.Truncate(step)) {
		return nil, fmt.Errorf("%w: its steps are not on the grid", errSnapshot)
	}

	for i := range steps * (1 + columns) {
		v := math.Float64frombits(binary.LittleEndian.Uint64(rest[8*i:]))
		switch {
		case math.IsInf(v, 0) || v < 0 || v > forecast.MaxLoad:
			return nil, fmt.Errorf("%w: %v is not a valid load", errSnapshot, v)
		case i < steps:
			h.load = append(h.load, v)
		case math.IsNaN(v):
			return nil, fmt.Errorf("%w: an input is missing", errSnapshot)
		default:
			h.scheduled = append(h.scheduled, v)
		}
	}

	if columns != inputs { // a schedule was added or removed; the loads are still valid
		h.scheduled = nil
	}
	return h, nil
}

// readSnapshot reads a file. The error is os.ErrNotExist if there is none.
func readSnapshot(path, source string, step time.Duration, inputs int) (*history, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(maxSnapshot)+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxSnapshot {
		return nil, fmt.Errorf("%w: it has more than %d bytes", errSnapshot, maxSnapshot)
	}
	return decodeHistory(b, source, step, inputs)
}
