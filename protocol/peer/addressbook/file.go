package addressbook

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// FileName is the usual name of Config.File, in a data directory.
const FileName = "addresses.json"

// savedBook is the content of the file, such as:
//
//	{"peers":{"chat2.example.com:7000":{"name":"chat2","resolved":"192.0.2.2:7000"}},"sources":{"chat2":"10.0.0.2"}}
//
// It needs no checksum, because the node at an address is verified before the address is used.
type savedBook struct {
	Peers   map[string]entry  `json:"peers"`
	Sources map[string]string `json:"sources"`
}

func readFile(path string) (saved savedBook, text []byte, err error) {
	text, err = os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	return saved, text, err
}

// Saved returns the advertised addresses of the peers that a book had when it last ran. It returns none if the file cannot be
// read, which Open reports.
func Saved(path string) []string {
	saved, _, err := readFile(path)
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(saved.Peers))
}

func (b *Book) load() {
	saved, text, err := readFile(b.cfg.File)
	switch {
	case err == nil:
		maps.Copy(b.entries, saved.Peers)
		maps.Copy(b.sources, saved.Sources)
		b.saved = text
	case !errors.Is(err, fs.ErrNotExist):
		b.cfg.Log.Warn("cannot read the last addresses of the core nodes; using only the advertised ones", "file", b.cfg.File, "error", err)
	}
}

// save writes the file if its content has changed.
func (b *Book) save() {
	b.mu.Lock()
	isEmpty := len(b.entries) == 0 && len(b.sources) == 0
	text, err := json.Marshal(savedBook{b.entries, b.sources})
	b.mu.Unlock()
	if b.cfg.File == "" || isEmpty || bytes.Equal(text, b.saved) {
		return
	}

	if err == nil {
		err = durable.Write(b.cfg.File, 0o600, text)
	}
	if err != nil {
		b.saveWarning.Do(func() { b.cfg.Log.Warn("cannot save the addresses of the core nodes; retrying", "error", err) })
		return
	}
	b.saved = text
}
