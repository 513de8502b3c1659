package cmd

import (
	"encoding/csv"
	"slices"
	"strings"
	"unicode"
)

// Usual names of table columns and JSON members. wordNames are those that contain a list's words, the likeliest first.
// otherNames contain something else, and help to recognise a header.
var (
	wordNames = []string{
		"word", "words", "badword", "badwords", "bannedword", "bannedwords", "term", "terms", "keyword", "keywords", "phrase", "phrases",
		"profanity", "blacklist", "blocklist", "denylist", "text", "wort", "begriff", "слово", "كلمة", "الكلمة", "敏感词", "关键词", "词", "词语", "単語", "ngワード",
	}
	otherNames = []string{"id", "category", "severity", "level", "language", "lang", "type", "action", "score", "rating", "description", "comment", "note", "notes"}
)

var nameGaps = strings.NewReplacer("_", "", "-", "", " ", "")

// indexOfName returns the index of the cell that has the earliest of the names, or -1. It ignores
// case, spaces, "_" and "-", so the cell "Bad Word" has the name "badword".
func indexOfName(cells, names []string) int {
	plain := func(name string) string { return strings.ToLower(nameGaps.Replace(name)) }

	best, rank := -1, len(names)
	for i, cell := range cells {
		cell = plain(cell)
		if n := slices.IndexFunc(names[:rank], func(name string) bool { return plain(name) == cell }); n >= 0 {
			best, rank = i, n
		}
	}
	return best
}

func isNumber(cell string) bool {
	return cell != "" && !strings.ContainsFunc(cell, func(r rune) bool { return !unicode.IsDigit(r) && r != '.' && r != ',' })
}

// quotedCells splits a row by the rules of CSV. It returns nil if its quotes break them.
func quotedCells(row string, separator rune) []string {
	r := csv.NewReader(strings.NewReader(row))
	r.Comma = separator
	r.TrimLeadingSpace = separator != '\t'
	all, err := r.ReadAll()
	if err != nil || len(all) != 1 {
		return nil
	}
	return all[0]
}

// cells splits a row.
func cells(row string, separator rune) (parts []string) {
	if strings.Contains(row, `"`) {
		parts = quotedCells(row, separator)
	}
	if parts == nil {
		parts = strings.Split(row, string(separator))
	}

	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}
