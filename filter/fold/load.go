package fold

import _ "embed" // tables.bin

//go:embed tables.bin
var packed string

// The tables are unpacked when the program starts, in less than a millisecond. Packed
// they have a tenth of the size.
func init() { load(&reader{s: packed}) }

// load reads the sections in the order in which gen/encode.go writes them.
func load(in *reader) {
	// Each canonical rune of the basic plane gets the next class.
	class := uint16(leetClasses)
	for run := range in.runs {
		for r := run.from; r < run.to; r++ {
			class++
			BMP[r] = class
			canon[class] = uint16(r)
		}
	}

	for run := range in.runs {
		loadFar(run)
	}
	loadASCII()
	for p := range in.pairs {
		loadFold(p)
	}

	// A leetspeak symbol has the class of its ASCII form.
	for p := range in.pairs {
		BMP[p.r] = BMP[p.to]
		symbols = append(symbols, p)
	}

	for run := range in.runs {
		capitalI = append(capitalI, run)
	}
	loadKinds(in)
}

// loadFar stores runes beyond the basic plane that count as themselves.
func loadFar(run stretch) {
	for r := run.from; r < run.to; {
		if r&0xFF == 0 && run.to-r >= 256 {
			farPage[(r-firstFar)>>8] = pageSelf
			r += 256
			continue
		}
		setFar(r, bucket(r))
		r++
	}
}

// loadASCII sets the classes of leetspeak, and gives capitals the classes of their small
// letters.
func loadASCII() {
	for i, members := range leetGroups {
		for _, r := range members {
			BMP[r] = uint16(i) + 1
		}
	}
	for r := 'A'; r <= 'Z'; r++ {
		BMP[r] = BMP[r+('a'-'A')]
	}
}

// loadFold stores a rune that counts as another one.
func loadFold(p pair) {
	class := Coarse(p.to)
	if p.r <= 0xFFFF {
		BMP[p.r] = class
	} else {
		setFar(p.r, class)
		if class >= firstBucket {
			farFine = append(farFine, p)
		}
	}
	if class <= leetClasses {
		leetFine = append(leetFine, p)
	}
}

// loadKinds reads ranges of runes. Each is one number: its length, and its kind in the low three bits.
func loadKinds(in *reader) {
	at := 0
	for range in.uint() {
		v := in.uint()
		k := Kind(v & 7)
		end := at + v>>3
		for r := at; r < min(end, len(bmpKind)); r++ {
			bmpKind[r] = k
		}
		if end > len(bmpKind) {
			farKind = append(farKind, kindRun{rune(max(at, len(bmpKind))), k})
		}
		at = end
	}
}

// reader reads the sections of tables.bin in order. It does not check for damage, because
// the file is part of the program and a test compares it with the generator's output.
type reader struct {
	s  string
	at int
}

func (in *reader) uint() int {
	c := in.s[in.at]
	in.at++
	v := int(c & 0x7F)
	for shift := 7; c >= 0x80; shift += 7 {
		c = in.s[in.at]
		in.at++
		v |= int(c&0x7F) << shift
	}
	return v
}

// int reads a signed number; its lowest bit is the sign.
func (in *reader) int() int {
	v := in.uint()
	return v>>1 ^ -(v & 1)
}

// stretch is a range of runes; to is not part of it.
type stretch struct{ from, to rune }

// runs iterates over the ranges of a section.
func (in *reader) runs(yield func(stretch) bool) {
	at := rune(0)
	for range in.uint() {
		at += rune(in.uint())
		from := at
		at += rune(in.uint())
		if !yield(stretch{from, at}) {
			return
		}
	}
}

// pairs iterates over the pairs of a section.
func (in *reader) pairs(yield func(pair) bool) {
	r := rune(0)
	for range in.uint() {
		r += rune(in.uint())
		if !yield(pair{r, r + rune(in.int())}) {
			return
		}
	}
}
