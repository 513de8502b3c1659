package table

import (
	"math"
	"strconv"
	"strings"
)

// missing has the texts that exports write for a missing value.
var missing = map[string]bool{
	"": true, "na": true, "n/a": true, "#n/a": true, "nan": true, "null": true, "nil": true, "none": true, "-": true, "--": true, "–": true, "—": true,
	`\n`: true, "no data": true, "undefined": true, "missing": true, "?": true, ".": true,
}

func isMissing(cell string) bool {
	// Spreadsheets write #DIV/0! or #NAME? if a formula fails.
	return len(cell) <= 10 && missing[strings.ToLower(cell)] || len(cell) > 2 && cell[0] == '#' && strings.ContainsRune("!?", rune(cell[len(cell)-1]))
}

// A notation is how numbers are written.
type notation uint8

const (
	unsure notation = iota
	point           // 1,234.5
	comma           // 1.234,5
)

func (n notation) String() string {
	if n == comma {
		return "comma"
	}
	return "point"
}

// groupingRemover removes the thousands separators that cannot be a decimal separator: spaces,
// apostrophes and underscores.
var groupingRemover = strings.NewReplacer(" ", "", "\u00a0", "", "\u202f", "", "\u2009", "", "'", "", "’", "", "_", "")

// notationOf returns the notation that a number shows. grouped says that its only separator is
// before three digits, so it may also be a thousands separator.
func notationOf(cell string) (n notation, grouped bool) {
	lastDot := strings.LastIndexByte(cell, '.')
	lastComma := strings.LastIndexByte(cell, ',')
	switch {
	case lastDot < 0 && lastComma < 0:
		return unsure, false
	case lastDot >= 0 && lastComma >= 0 && lastDot > lastComma:
		return point, false
	case lastDot >= 0 && lastComma >= 0:
		return comma, false
	}

	// There is only one kind of mark. own is the notation in which it is the decimal separator.
	mark, at := ".", lastDot
	own, other := point, comma
	if lastComma >= 0 {
		mark, at = ",", lastComma
		own, other = comma, point
	}
	if strings.Count(cell, mark) > 1 {
		return other, false // 1.234.567
	}

	// A thousands separator has three digits after it, and one to three before it that do not begin with 0.
	first := strings.TrimLeft(cell[:at], "+-")
	if len(cell)-at-1 == 3 && len(first) >= 1 && len(first) <= 3 && first[0] != '0' && !strings.ContainsAny(cell, "eE") {
		return own, true
	}
	return own, false
}

// multiples are the suffixes of rounded numbers in dashboards.
var multiples = []struct {
	suffix string
	times  float64
}{{"mil", 1e6}, {"bil", 1e9}, {"tri", 1e12}, {"k", 1e3}, {"m", 1e6}, {"g", 1e9}, {"b", 1e9}, {"t", 1e12}}

// readNumber reads a number. If it is too large for a float64, the result is infinite.
// It accepts forms such as "1,234.5", "1 234" and "1.2k".
func readNumber(cell string, n notation) (float64, bool) {
	// ParseFloat also accepts Go's hexadecimal notation and underscores, which are refused here.
	if x, err := strconv.ParseFloat(cell, 64); n != comma && (err == nil || math.IsInf(x, 0)) {
		return x, !strings.ContainsAny(cell, "xXpP_")
	}

	text := groupingRemover.Replace(cell)
	if n == comma {
		text = strings.ReplaceAll(strings.ReplaceAll(text, ".", ""), ",", ".")
	} else {
		text = strings.ReplaceAll(text, ",", "")
	}
	text = strings.Replace(text, "\u2212", "-", 1)

	// If the text ends with a letter, look for a suffix such as "k".
	factor := 1.0
	if lower := strings.ToLower(text); lower != "" && lower[len(lower)-1] > '9' && !strings.HasSuffix(lower, "inf") {
		for _, m := range multiples {
			if rest, ok := strings.CutSuffix(lower, m.suffix); ok {
				text, factor = rest, m.times
				break
			}
		}
	}

	x, err := strconv.ParseFloat(text, 64)
	if err != nil && !math.IsInf(x, 0) || strings.ContainsAny(text, "xXpP_") {
		return 0, false
	}
	return x * factor, true
}
