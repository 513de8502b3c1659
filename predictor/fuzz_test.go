package predictor

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// FuzzSchedule reads a schedule. The result is a valid load, or
// an error that names the file.
func FuzzSchedule(f *testing.F) {
	for _, text := range []string{
		"events:\n- {name: a, start: 2026-03-04T20:00:00Z, end: 2026-03-04T22:00:00Z, size: 12}\n",
		`{"events":[]}`, "", "null", "events:", "events: {}", "events: [null]", "events: [[]]", "- 1", "events: &a [*a]\n",
		"events:\n- {start: 2026-03-04T20:00:00Z, end: 2026-03-04T21:00:00Z, size: .nan}\n",
		"events:\n- {start: 2026-03-04T20:00:00Z, end: 2026-03-04T21:00:00Z, size: .inf}\n",
		"events:\n- {start: 2026-03-04T20:00:00Z, end: 2026-03-04T21:00:00Z, size: -1}\n",
		"events:\n- {start: 2026-03-04T20:00:00Z, end: 2026-03-04T21:00:00Z, size: 1e15}\n- {start: 2026-03-04T20:00:00Z, end: 2026-03-04T21:00:00Z, size: 1e15}\n",
		"events:\n- {start: 0000-01-01T00:00:00Z, end: 9999-12-31T23:59:59Z, size: 1}\n",
		"events:\n- {start: 2026-03-04T20:00:00+23:59, end: 2026-03-04T20:00:00-23:59, size: 1}\n",
	} {
		f.Add([]byte(text))
	}
	path := filepath.Join(f.TempDir(), "events.yaml")
	f.Fuzz(func(t *testing.T, text []byte) {
		writeFile(t, path, string(text))
		rules, err := schedule.ReadFile(path)
		if err != nil {
			if !strings.Contains(err.Error(), path) {
				t.Fatalf("the error does not name the file: %v", err)
			}
			return
		}
		if v := schedule.New(rules, "", 1).At(time.Date(2026, 3, 4, 20, 30, 0, 0, time.UTC)); !(v >= 0 && v <= forecast.MaxLoad) {
			t.Fatalf("the load is %v", v)
		}
	})
}

// FuzzSnapshot reads a stored history. Its loads must be valid or missing, and each
// step must have all of its inputs or none. Storing it again must give the same
// bytes. Otherwise there must be an error that reports whether the file is damaged or
// from another source. With sealed, the checksum is right.
func FuzzSnapshot(f *testing.F) {
	h := &history{step: time.Minute, next: time.Unix(60000, 0), load: []float64{1, math.NaN(), 3}, scheduled: []float64{0, 0, 5}}
	good := h.encode("x")
	f.Add(good, false, 1)
	f.Add(good, true, 0)
	f.Add(good[:len(good)-8], true, 1)
	f.Add([]byte(snapshotMagic), true, 1)
	for _, v := range []float64{-1, math.Inf(1), 2 * forecast.MaxLoad, math.Copysign(0, -1)} {
		f.Add((&history{step: time.Minute, next: time.Unix(60000, 0), load: []float64{v}}).encode("x"), false, 0)
	}
	f.Add((&history{step: time.Minute, next: time.Unix(60000, 0), load: []float64{1}, scheduled: []float64{math.NaN()}}).encode("x"), false, 1)
	f.Fuzz(func(t *testing.T, b []byte, sealed bool, inputs int) {
		inputs &= 1
		if sealed {
			b = seal(b)
		}
		got, err := decodeHistory(b, "x", time.Minute, inputs)
		if err != nil {
			if got != nil || !errors.Is(err, errSnapshot) && !errors.Is(err, errOther) || len(err.Error()) > 5*maxSource {
				t.Fatal(got, err)
			}
			return
		}
		if got.step != time.Minute || len(got.load) > series.MaxSamples || len(got.scheduled) != 0 && len(got.scheduled) != inputs*len(got.load) {
			t.Fatalf("taken: %+v", got)
		}
		for i, v := range got.load {
			if !math.IsNaN(v) && !(v >= 0 && v <= forecast.MaxLoad) {
				t.Fatalf("load %d is %v", i, v)
			}
		}
		for i, v := range got.scheduled {
			if !(v >= 0 && v <= forecast.MaxLoad) {
				t.Fatalf("input %d is %v", i, v)
			}
		}
		again := got.encode("x")
		if len(got.scheduled) == len(got.load)*columnsOf(b) && !bytes.Equal(again, b) {
			t.Fatalf("%+v is stored as other bytes than it was read from", got)
		}
		back, err := decodeHistory(again, "x", time.Minute, inputs)
		if err != nil || !bytes.Equal(back.encode("x"), again) || !back.next.Equal(got.next) {
			t.Fatalf("%+v becomes %+v, %v", got, back, err)
		}
	})
}

// columnsOf returns the number of inputs in each step of a valid snapshot of "x".
func columnsOf(b []byte) int {
	return int(binary.LittleEndian.Uint32(b[len(snapshotMagic)+sha256.Size+2+1+8+8+4:]))
}

// seal adds the right magic and checksum, so that the fuzzer reaches the code behind
// them.
func seal(b []byte) []byte {
	b = bytes.TrimPrefix(b, []byte(snapshotMagic))
	if len(b) > sha256.Size {
		b = b[sha256.Size:]
	}
	sum := sha256.Sum256(b)
	return append(append([]byte(snapshotMagic), sum[:]...), b...)
}

// FuzzPlacedHistory adds samples with any times and values, as a source may return
// them. Each placed value must be valid or missing, no known step may be overwritten,
// the published load must be valid, and the stored state must be readable.
func FuzzPlacedHistory(f *testing.F) {
	of := func(pairs ...float64) (b []byte) {
		for i := 0; i < len(pairs); i += 2 {
			b = binary.LittleEndian.AppendUint16(b, uint16(int16(pairs[i])))
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(pairs[i+1]))
		}
		return b
	}
	f.Add(of(0, 1, 60, 2, 120, 3))
	f.Add(of(120, 1, 60, 2, 60, 3, -60, 4, 32767, 5))
	f.Add(of(0, math.NaN(), 60, math.Inf(1), 120, -1, 180, 1e16, 240, 1e15))
	f.Fuzz(func(t *testing.T, b []byte) {
		const steps, knownAt, known = 64, 7, 42
		cfg := testConfig()
		cfg.History = steps * time.Minute
		s := serviceOf(t, cfg, &fake{load: daily})
		from := time.Unix(60000, 0).UTC()
		s.history.next = from
		s.skip(from.Add(steps * time.Minute))
		s.history.load[knownAt] = known
		var points []series.Point
		for ; len(b) >= 10; b = b[10:] {
			points = append(points, series.Point{
				At:    from.Add(time.Duration(int16(binary.LittleEndian.Uint16(b))) * time.Second),
				Value: math.Float64frombits(binary.LittleEndian.Uint64(b[2:])),
			})
		}
		filled := s.fillMissing(points, from, from.Add((steps-1)*time.Minute))
		if got := s.history.samples(); got != filled+1 || s.history.load[knownAt] != known || len(s.history.load) != steps {
			t.Fatalf("%d filled, %d samples of %d, %v where %v was", filled, got, len(s.history.load), s.history.load[knownAt], known)
		}
		s.learn()
		if err := s.newest.Check(); err != nil || s.newest.At.IsZero() || s.newest.Load > 1e3*forecast.MaxLoad {
			t.Fatalf("published %+v: %v", s.newest, err)
		}
		back, err := decodeHistory(s.history.encode("x"), "x", time.Minute, 0)
		if err != nil || back.samples() != s.history.samples() {
			t.Fatalf("what was placed cannot be stored: %v, %v", back, err)
		}
	})
}
