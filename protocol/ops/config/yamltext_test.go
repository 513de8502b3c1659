package config_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

type written struct {
	Region string `yaml:"region"`
	Public bool   `yaml:"public"`
	Log    struct {
		Format string `yaml:"format"`
	} `yaml:"log"`
}

func TestEditorsSaveYAMLInManyWays(t *testing.T) {
	const text = "region: eu\npublic: true\nlog:\n  format: json\n"
	wide := "\xff\xfe"
	for _, letter := range text {
		wide += string(letter) + "\x00"
	}
	for name, raw := range map[string]string{
		"plain":                     text,
		"a byte-order mark":         "\xef\xbb\xbf" + text,
		"Windows":                   strings.ReplaceAll(text, "\n", "\r\n"),
		"an old Mac":                strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16":                    wide,
		"copied from a web page":    strings.ReplaceAll(text, "  format", "\u00a0 format"),
		"True, as YAML 1.2 has it":  strings.Replace(text, "true", "True", 1),
		"a comment, and a document": "# for all\n---\n" + text + "...\n",
	} {
		var v written
		if _, err := config.ParseYAML("f.yaml", []byte(raw), &v); err != nil || v.Region != "eu" || !v.Public || v.Log.Format != "json" {
			t.Errorf("%s: %+v, %v", name, v, err)
		}
	}
}

func TestYAMLThatCannotBeReadSaysWhereAndWhy(t *testing.T) {
	for text, want := range map[string]string{
		"region: eu\nlog:\n\tformat: json\n":        "f.yaml:3: the line is indented with a tab",
		"log:\n  format: json\n\tlevel: x\n":        "f.yaml:3: the line is indented with a tab",
		"# f\xfcr alle\nregion: eu\n":               "f.yaml:1: a character is not valid UTF-8",
		"region: eu\n# f\xfcr alle\n":               "f.yaml:2: a character is not valid UTF-8",
		"```yaml\nregion: eu\n```\n":                "f.yaml:1: ``` is Markdown",
		"region: eu\n```\n":                         "f.yaml:2: ``` is Markdown",
		"region: \"eu\npublic: true\n":              "f.yaml:1: the quote that begins here is not closed",
		"region: eu: us\n":                          "f.yaml:1: unexpected colon",
		"region: @eu\n":                             "f.yaml:1: a value that begins with @ needs quotes",
		"log:\n  format: x\n level: 1\n":            "f.yaml:3: the indentation does not match",
		"region: eu\nlog: {format: x\npublic: true": "f.yaml:2: the bracket that opens here is not closed",
		"region: eu\n---\nregion: us\n":             "f.yaml: more than one YAML document",
		"PK\x03\x04....":                            "f.yaml: it is a workbook",
		"public: maybe\n":                           `f.yaml:1: public: "maybe" is not true or false`,
	} {
		var v written
		if _, err := config.ParseYAML("f.yaml", []byte(text), &v); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
