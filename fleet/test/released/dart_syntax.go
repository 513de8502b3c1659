package released

import (
	"regexp"
	"strings"
)

// This file splits Dart source into declarations. It relies on the layout of "dart format". Dart's
// own parser is a package that must be downloaded, and its mirrors know neither sealed classes
// nor nullable types.

var (
	// dartNoise matches comments and strings.
	dartNoise = regexp.MustCompile(`//.*|(?s:/\*.*?\*/|'''.*?''')|\br'[^']*'|` +
		`'(?:\\.|\$\{[^}]*\}|[^'\\])*'|"(?:\\.|\$\{[^}]*\}|[^"\\])*"`)
	dartAnnotation = regexp.MustCompile(`@\w+(\([^)]*\))?`)

	// These match at the start of a text.
	dartDeclarationEnd = regexp.MustCompile(`^(;|\}\s*\n\s*[\w(]|\}\s*$)`)
	dartHeaderEnd      = regexp.MustCompile(`^(;| \{| =>| = | : | async\b| sync\*)`)
)

// dartCode removes what could be mistaken for code.
func dartCode(source string) string {
	return dartAnnotation.ReplaceAllString(dartNoise.ReplaceAllString(source, ""), "")
}

// indexOutside returns the first index outside all brackets at which the rest of the code matches,
// or len(code). The outermost brackets themselves count as outside. brackets has pairs, as in "()[]".
func indexOutside(code, brackets string, matches func(rest string) bool) int {
	depth := 0
	for i := range len(code) {
		bracket := strings.IndexByte(brackets, code[i])
		opens := bracket >= 0 && bracket%2 == 0
		closes := bracket >= 0 && bracket%2 == 1

		if closes {
			depth--
		}
		if depth == 0 && matches(code[i:]) {
			return i
		}
		if opens {
			depth++
		}
	}
	return len(code)
}

// dartDeclarations splits the code of a file, or the body of a class.
func dartDeclarations(code string) (declarations []string) {
	for strings.TrimSpace(code) != "" {
		end := min(indexOutside(code, "()[]{}", dartDeclarationEnd.MatchString)+1, len(code))
		declarations = append(declarations, code[:end])
		code = code[end:]
	}
	return declarations
}

// dartHeader returns a declaration on one line, without its body or initial value.
func dartHeader(declaration string) string {
	line := oneLine(declaration)
	return line[:indexOutside(line, "()[]{}", dartHeaderEnd.MatchString)]
}

// dartBody returns what is between the braces of a type.
func dartBody(declaration string) string {
	_, body, _ := strings.Cut(declaration, "{")
	return strings.TrimSuffix(body, "}")
}

// dartList splits parameters, or the values of an enum.
func dartList(code string) (items []string) {
	isComma := func(rest string) bool { return rest[0] == ',' }
	for strings.TrimSpace(code) != "" {
		end := indexOutside(code, "()[]{}<>", isComma)
		items = append(items, oneLine(code[:end]))
		code = strings.TrimPrefix(code[end:], ",")
	}
	return items
}

// cutParameters splits "void send(String text)" into "void send" and "String text".
func cutParameters(header string) (before, parameters string, found bool) {
	if !strings.HasSuffix(header, ")") {
		return header, "", false
	}

	// The result's type may have parentheses too, so look for the last pair.
	start := indexOutside(header, "()", func(rest string) bool {
		end := indexOutside(rest, "()", func(inner string) bool { return inner[0] == ')' })
		return rest[0] == '(' && end == len(rest)-1
	})
	return header[:start], header[start+1 : len(header)-1], true
}

// cutName splits "final String? text" into "final String?" and "text".
func cutName(code string) (before, name string) {
	space := strings.LastIndexByte(code, ' ')
	return code[:max(space, 0)], code[space+1:]
}

func oneLine(code string) string { return strings.Join(strings.Fields(code), " ") }
