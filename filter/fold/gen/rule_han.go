package main

// numerals are the characters for numbers on cheques, which have no other use, and the
// round zero. 陆 is missing because its main meaning is land (大陆, 登陆), not six: 大陆四川 must
// not read as 六四.
var numerals = map[rune]rune{
	'壹': '一', '弌': '一', '贰': '二', '弍': '二', '叁': '三', '弎': '三', '肆': '四', '伍': '五',
	'柒': '七', '捌': '八', '玖': '九', '〇': '零',
}

func numeral(r rune) (rune, bool) {
	to, ok := numerals[r]
	return to, ok
}

// simplify folds traditional characters to simplified ones, by OpenCC's first choice. It
// does not fold a character of the basic plane to one beyond it, because those occur only
// in old books.
func (b *builder) simplify(r rune) (rune, bool) {
	to, ok := b.simplified[r]
	return to, ok && (r > 0xFFFF || to <= 0xFFFF)
}

// fromJapanese folds characters that were simplified only in Japan (発), if they stand for
// one traditional character and are not in use in China as another one.
func (b *builder) fromJapanese(r rune) (rune, bool) {
	to, ok := b.shinjitai[r]
	if !ok || b.modern[r] || b.simplified[r] != 0 || to > 0xFFFF {
		return 0, false
	}

	// Keep r if it is also the Chinese simplification of some character.
	for _, simple := range b.simplified {
		if simple == r {
			return 0, false
		}
	}
	return to, true
}

// variant folds characters that Unihan calls the same (kZVariant): to the one in use
// today or, if there is none, to the one with the smallest code point.
func (b *builder) variant(r rune) (rune, bool) {
	best := r
	for _, v := range b.zVariant[r] {
		if b.chars[v] == nil || b.changes(v) {
			continue
		}
		if b.modern[v] && !b.modern[best] || b.modern[v] == b.modern[best] && v < best {
			best = v
		}
	}
	return best, best != r && !b.modern[r]
}

// changes reports whether another rule folds v further, so that it cannot be a canonical
// rune.
func (b *builder) changes(v rune) bool {
	for _, step := range []func(rune) (rune, bool){b.decomposed, numeral, b.simplify, b.fromJapanese} {
		if _, ok := step(v); ok {
			return true
		}
	}
	return false
}
