package keyspace

import "encoding/binary"

// Fields reads values that the binary.Append functions have written. After a read beyond the end, Bad is true and all
// further values are zero.
type Fields struct {
	Rest []byte
	Bad  bool
}

// Uvarint reads a number.
func (f *Fields) Uvarint() uint64 {
	v, n := binary.Uvarint(f.Rest)
	if n <= 0 {
		f.Bad = true
		f.Rest = nil
		return 0
	}
	f.Rest = f.Rest[n:]
	return v
}

// Optional is Uvarint for a number at the end that may be missing. It is 0 then.
func (f *Fields) Optional() uint64 {
	if len(f.Rest) == 0 {
		return 0
	}
	return f.Uvarint()
}

// Fixed64 reads a little-endian number.
func (f *Fields) Fixed64() uint64 {
	if len(f.Rest) < 8 {
		f.Bad = true
		f.Rest = nil
		return 0
	}
	v := binary.LittleEndian.Uint64(f.Rest)
	f.Rest = f.Rest[8:]
	return v
}

// Text reads the result of AppendText.
func (f *Fields) Text() string {
	n := f.Uvarint()
	if n > uint64(len(f.Rest)) {
		f.Bad = true
		f.Rest = nil
		return ""
	}
	v := string(f.Rest[:n])
	f.Rest = f.Rest[n:]
	return v
}

// AppendText appends a string after its length.
func AppendText(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// Uvarints encodes numbers.
func Uvarints(numbers ...uint64) (content []byte) {
	for _, n := range numbers {
		content = binary.AppendUvarint(content, n)
	}
	return content
}
