// Package guide reads the fenced code blocks of a page of the manual, so that a test can run
// them. It never returns prose: rewording a sentence must not change what a test executes.
package guide

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A Block is one fenced code block.
type Block struct {
	Heading  string // of the nearest section, at any level
	Language string // the first word after the opening fence
	Name     string // the second word, such as the name of a file
	Code     string // without the fence's indentation; each line ends with a newline
}

// Blocks are blocks of one page, in their order.
type Blocks []Block

// Read returns the blocks of a Markdown file. A block may be indented, as in this list:
//
//	## Restore
//
//	1. On the second machine, run:
//
//	   ```sh chat2
//	   barrage status
//	   ```
func Read(t testing.TB, path string) Blocks {
	t.Helper()

	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	var (
		blocks  Blocks
		heading string
		open    *Block // nil in prose
		indent  string // of the open block
	)
	for line := range strings.Lines(string(page)) {
		info, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")

		switch {
		case isFence && open == nil:
			language, name, _ := strings.Cut(info, " ")
			open = &Block{Heading: heading, Language: language, Name: name}
			indent, _, _ = strings.Cut(line, "`")
		case isFence:
			blocks = append(blocks, *open)
			open = nil
		case open != nil:
			open.Code += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}

	if open != nil {
		t.Fatalf("%s: a code block under %q has no closing fence", path, heading)
	}
	return blocks
}

// Under returns the blocks between a heading and the next one.
func (blocks Blocks) Under(heading string) Blocks {
	return slices.DeleteFunc(slices.Clone(blocks), func(b Block) bool { return b.Heading != heading })
}

// In returns the blocks in a language.
func (blocks Blocks) In(language string) Blocks {
	return slices.DeleteFunc(slices.Clone(blocks), func(b Block) bool { return b.Language != language })
}

// Named returns the code of the first block with a name. It fails the test if there is none.
func (blocks Blocks) Named(t testing.TB, name string) string {
	t.Helper()

	i := slices.IndexFunc(blocks, func(b Block) bool { return b.Name == name })
	if i < 0 {
		t.Fatalf("the page has no code block named %s", name)
	}
	return blocks[i].Code
}

// Code returns the code of all blocks. It fails the test if there are none, because an empty script would pass.
func (blocks Blocks) Code(t testing.TB) string {
	t.Helper()

	if len(blocks) == 0 {
		t.Fatal("the page has no such code block")
	}

	var code strings.Builder
	for _, block := range blocks {
		code.WriteString(block.Code)
	}
	return code.String()
}
