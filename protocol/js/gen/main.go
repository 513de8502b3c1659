// Command gen writes what the JavaScript SDK takes from the Go sources: codes,
// limits, the types of the JSON frames, and the fields of the binary ones.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	dir := flag.String("dir", "src", "where the files go")
	flag.Parse()
	for name, text := range files() {
		if err := os.WriteFile(filepath.Join(*dir, name), []byte(text), 0o644); err != nil {
			fmt.Fprintln(os.Stderr, "gen:", err)
			os.Exit(1)
		}
	}
}

// files are the generated files by their names.
func files() map[string]string {
	return map[string]string{"codes.ts": codes(), "limits.ts": limits(), "frames.ts": frames(), "webtransport-schema.ts": schema()}
}

func header(source string) string {
	return "// Code generated from " + source + "; DO NOT EDIT.\n"
}
