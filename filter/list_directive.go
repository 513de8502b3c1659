package filter

import (
	"fmt"
	"strings"
)

// MaxName bounds the name of a list or set, in bytes.
const MaxName = 64

// CheckName checks the name of a list or set. Names are used in file names, metrics and
// command lines.
func CheckName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("%.40q has %d bytes; use 1 to %d", name, len(name), MaxName)
	}
	for _, c := range []byte(name) {
		if !wordByte(c) && c != '.' {
			return fmt.Errorf("%.40q has a character other than a-z, A-Z, 0-9 and \"-_.\"", name)
		}
	}
	return nil
}

// wordByte accepts the characters of names and categories: ASCII letters, digits and
// "-_".
func wordByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_'
}

// maxLanguage is enough for every tag that RFC 5646, section 4.4.1, expects.
const maxLanguage = 35

// checkLanguage checks the form of a BCP 47 tag, not whether it is registered.
func checkLanguage(tag string) bool {
	if tag == "" || len(tag) > maxLanguage {
		return false
	}
	for part := range strings.SplitSeq(tag, "-") {
		if part == "" || len(part) > 8 {
			return false
		}
		for _, c := range []byte(part) {
			if !wordByte(c) || c == '_' {
				return false
			}
		}
	}
	return true
}

var directives = []string{"list", "name", "language", "license", "match", "default"}

// parseDirective reads a line that begins with %, such as "%language en".
func (p *listParser) parseDirective(line string) {
	name, value := line[1:], ""
	if i := strings.IndexAny(name, " \t"); i >= 0 {
		name, value = name[:i], strings.Trim(name[i:], " \t")
	}

	switch name {
	case "default":
		p.setDefault(value)
		return
	case "list", "name", "language", "license", "match":
	default:
		p.fatal("unknown directive %%%.40s: use one of %v, or \\%% for a word that begins with %%", name, directives)
		return
	}

	if line, ok := p.directiveLines[name]; ok {
		p.fatal("%%%s is already on line %d", name, line)
		return
	}
	if p.directiveLines == nil {
		p.directiveLines = map[string]int{}
	}
	p.directiveLines[name] = p.line

	if len(p.list.Entries) > 0 {
		p.fatal("%%%s must be before the first entry", name)
		return
	}
	p.setMetadata(name, value)
}

func (p *listParser) setMetadata(name, value string) {
	switch name {
	case "list":
		if value != ListVersion {
			// the rest of the list may have another format
			p.fatal("the list has format version %.40q, but this program supports only version %s", value, ListVersion)
			p.stop = true
		}
	case "name":
		if err := CheckName(value); err != nil {
			p.fatal("%%name: %v", err)
			return
		}
		p.list.Name = value
	case "language":
		if !checkLanguage(value) {
			p.fatal("%%language: %.40q is not a language tag; use one such as en or zh-Hans", value)
			return
		}
		p.list.Language = value
	case "license":
		if value == "" || len(value) > MaxLicense {
			p.fatal("%%license: %d bytes; use 1 to %d, such as CC0-1.0", len(value), MaxLicense)
			return
		}
		p.list.License = value
	case "match":
		if p.defaulted {
			p.fatal("%%match must be before the first %%default line")
		} else if problem := p.base.set(name, value); problem != "" {
			p.fatal("%%%s", problem)
		}
		p.defaults = p.base
	}
}

// setDefault reads a %default line. Options that the line does not set get the list's
// values, not those of an earlier %default line. So the meaning of a line does not depend
// on the lines before it.
func (p *listParser) setDefault(value string) {
	p.defaults = p.base
	p.defaulted = true
	clear(p.optionCache) // the cached options include the previous defaults

	o, problem := p.parseOptions(value)
	if problem != "" {
		p.fatal("%%default: %s", problem)
		return
	}
	// An exception must not have options such as action on its own line, but it may follow a %default that has them.
	o.hasVerdictOption = false
	p.defaults = o
}
