package bundle

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/barrage-im/barrage/filter"
)

// The header has the fields of the manifest in this order: name, version, created_ms,
// mode, key id, number of lists; then for each list its name, language, license, number
// of entries, and number of allowed words. A string follows its size, and all numbers are
// uvarints.

// check validates a manifest.
func (m *Manifest) check() error {
	if err := filter.CheckName(m.Name); err != nil {
		return fmt.Errorf("name of the bundle: %w", err)
	}
	switch {
	case m.Version == 0:
		return fmt.Errorf("version of the bundle: 0 is not valid; begin with 1")
	case m.CreatedMS < 0:
		return fmt.Errorf("the bundle's time of creation is before 1970")
	case m.Mode != "" && m.Mode != Enforce && m.Mode != Report:
		return fmt.Errorf("mode %.40q of the bundle: use %s or %s", m.Mode, Enforce, Report)
	case len(m.Lists) == 0 || len(m.Lists) > MaxLists:
		return fmt.Errorf("the bundle has %d lists; it can have 1 to %d", len(m.Lists), MaxLists)
	}

	entries := 0
	names := map[string]bool{}
	for _, l := range m.Lists {
		if names[l.Name] {
			return fmt.Errorf("two lists of the bundle are named %s; give each its own %%name", l.Name)
		}
		names[l.Name] = true
		entries += l.Entries
	}
	if entries == 0 || entries > filter.MaxEntries {
		return fmt.Errorf("the lists of the bundle have %d entries; use 1 to %d", entries, filter.MaxEntries)
	}
	return nil
}

func appendHeader(b []byte, m *Manifest) []byte {
	b = appendString(b, m.Name)
	b = binary.AppendUvarint(b, m.Version)
	b = binary.AppendUvarint(b, uint64(m.CreatedMS))
	b = appendString(b, m.Mode)
	b = appendString(b, m.KeyID)

	b = binary.AppendUvarint(b, uint64(len(m.Lists)))
	for _, l := range m.Lists {
		b = appendString(b, l.Name)
		b = appendString(b, l.Language)
		b = appendString(b, l.License)
		b = binary.AppendUvarint(b, uint64(l.Entries))
		b = binary.AppendUvarint(b, uint64(l.Allowed))
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func parseHeader(b []byte) (m Manifest, err error) {
	r := reader{rest: b}
	m.Name = r.string()
	m.Version = r.uint(math.MaxUint64)
	m.CreatedMS = int64(r.uint(math.MaxInt64))
	m.Mode = r.string()
	m.KeyID = r.string()
	for range r.uint(MaxLists) {
		m.Lists = append(m.Lists, ListInfo{
			Name: r.string(), Language: r.string(), License: r.string(),
			Entries: int(r.uint(filter.MaxEntries)), Allowed: int(r.uint(filter.MaxEntries)),
		})
	}

	if r.bad || len(r.rest) > 0 {
		return Manifest{}, fmt.Errorf("%w: its header cannot be read", ErrCorrupt)
	}
	if err := m.check(); err != nil {
		return Manifest{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if id, err := hex.DecodeString(m.KeyID); err != nil || m.KeyID != "" && len(id) != keyIDSize {
		return Manifest{}, fmt.Errorf("%w: its key id cannot be read", ErrCorrupt)
	}
	return m, nil
}

// reader reads the fields of a header. After the first error, bad is set and all values
// are zero.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) uint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	// Accept only the shortest form, so that the same manifest always has the same bytes.
	if n <= 0 || v > limit || n > 1 && r.rest[n-1] == 0 {
		r.bad, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) string() string {
	n := r.uint(uint64(len(r.rest)))
	if r.bad || n > uint64(len(r.rest)) {
		r.bad, r.rest = true, nil
		return ""
	}
	s := string(r.rest[:n])
	r.rest = r.rest[n:]
	return s
}
