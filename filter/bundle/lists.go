package bundle

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/barrage-im/barrage/filter"
)

// appendLists appends the canonical form of the lists and describes them in the manifest.
// It refuses a list that could not be read back, so that this does not fail on every
// edge.
func appendLists(b []byte, m *Manifest, lists []*filter.List) ([]byte, error) {
	for _, l := range lists {
		text := filter.AppendList(nil, l)
		reparsed, problems := filter.ParseList(l.Name, text)
		for _, p := range problems {
			if p.Fatal {
				return nil, fmt.Errorf("list %s, in its canonical form: %s", l.Name, p)
			}
		}
		m.Lists = append(m.Lists, infoOf(reparsed))

		ignoreAlphabet, err := ignoresAlphabet(l)
		if err != nil {
			return nil, err
		}
		text = appendStored(text[:0], reparsed, ignoreAlphabet)
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
		if len(b) > filter.MaxSource {
			return nil, fmt.Errorf("%w: its lists have more than %d bytes: split them into several sets", ErrTooLarge, filter.MaxSource)
		}
	}
	return b, nil
}

func infoOf(l *filter.List) ListInfo {
	info := ListInfo{Name: l.Name, Language: l.Language, License: l.License, Entries: len(l.Entries)}
	for i := range l.Entries {
		if l.Entries[i].Allow {
			info.Allowed++
		}
	}
	return info
}

func parseLists(plain []byte, m *Manifest) ([]*filter.List, error) {
	lists := make([]*filter.List, 0, len(m.Lists))
	for _, info := range m.Lists {
		size, n := binary.Uvarint(plain)
		if n <= 0 || size > uint64(len(plain)-n) {
			return nil, fmt.Errorf("%w: list %s is truncated", ErrCorrupt, info.Name)
		}

		text := plain[n : n+int(size)]
		l, problems := filter.ParseList(info.Name, text)
		plain = plain[n+int(size):]
		for _, p := range problems {
			if p.Fatal {
				return nil, fmt.Errorf("%w: list %s: %s", ErrCorrupt, info.Name, p)
			}
		}
		if infoOf(l) != info || !restoreMatches(l, text) {
			return nil, fmt.Errorf("%w: list %s does not match the manifest", ErrCorrupt, info.Name)
		}
		lists = append(lists, l)
	}

	if len(plain) > 0 {
		return nil, fmt.Errorf("%w: %d bytes after the last list", ErrCorrupt, len(plain))
	}
	return lists, nil
}

func deflate(plain []byte) ([]byte, error) {
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}

// inflate returns at most size bytes, and split has already limited size. The buffer
// grows with the data, so a small bundle cannot cause a large allocation.
func inflate(packed []byte, size int) ([]byte, error) {
	source := bytes.NewReader(packed)
	var plain bytes.Buffer
	n, err := io.Copy(&plain, io.LimitReader(flate.NewReader(source), int64(size)+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: its lists cannot be decompressed: %w", ErrCorrupt, err)
	case n != int64(size) || source.Len() > 0:
		return nil, fmt.Errorf("%w: its lists do not have the size in its header, %d bytes", ErrCorrupt, size)
	}
	return plain.Bytes(), nil
}
