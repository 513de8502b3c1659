package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/barrage-im/barrage/filter"
	filtercmd "github.com/barrage-im/barrage/filter/cmd"
)

const (
	heldSet      = "held-by-page" // filter set that the page creates
	maxHeldWords = 50             // largest number of words in it
	maxHeldBytes = 64             // longest word, in bytes
)

// words manages the word list that visitors edit on the page. Messages with these words are
// held for moderation. Visitors need no file and no command for that.
type words struct {
	list     string // file with the word list
	server   string // a core node
	operator string // directory of the operator's certificate and key
	mu       sync.Mutex
}

// held returns the words in force.
func (h *words) held() ([]string, error) {
	words := []string{}
	source, err := os.ReadFile(h.list)
	if errors.Is(err, fs.ErrNotExist) {
		return words, nil
	}

	list, _ := filter.ParseList(heldSet, source)
	for _, e := range list.Entries {
		words = append(words, e.Word)
	}
	return words, err
}

// hold replaces the words in force, and returns when every edge has the new ones.
func (h *words) hold(ctx context.Context, words []string) error {
	source, err := heldList(words)
	if err != nil {
		return err
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	connectionFlags := []string{"--server", h.server, "--tls", h.operator}
	if len(words) == 0 {
		before, err := h.held()
		if err != nil || len(before) == 0 {
			return err
		}
		if err := filtercmd.Command().Run(ctx, append([]string{"remove", heldSet}, connectionFlags...), io.Discard, io.Discard); err != nil {
			return err
		}
		return os.Remove(h.list)
	}

	// The file is replaced only after the push has succeeded, because held reads it.
	pendingFile := h.list + ".next"
	if err := os.WriteFile(pendingFile, source, 0o600); err != nil {
		return err
	}
	defer os.Remove(pendingFile) // after the rename there is nothing to remove
	if err := filtercmd.Command().Run(ctx, append([]string{"push", pendingFile, "--set", heldSet}, connectionFlags...), io.Discard, io.Discard); err != nil {
		return err
	}
	return os.Rename(pendingFile, h.list)
}

// heldList writes the words as a word list in which every character is literal.
func heldList(words []string) ([]byte, error) {
	if len(words) > maxHeldWords {
		return nil, fmt.Errorf("%d words: the page holds messages for %d at most; longer lists are for barrage filter push", len(words), maxHeldWords)
	}

	var b strings.Builder
	b.WriteString("%list 1\n%name " + heldSet + "\n%default severity=3\n")
	for _, word := range words {
		word = strings.TrimSpace(word)
		if word == "" || len(word) > maxHeldBytes || strings.ContainsAny(word, "\r\n\t") {
			return nil, fmt.Errorf("%q: a word has 1 to %d bytes on one line", word, maxHeldBytes)
		}

		for _, letter := range word {
			if strings.ContainsRune(`#%!*|=\`, letter) {
				b.WriteByte('\\')
			}
			b.WriteRune(letter)
		}
		b.WriteString("\taction=hold\n") // push never splits or unquotes a line with options
	}

	source := []byte(b.String())
	_, problems := filter.ParseList(heldSet, source)
	for _, p := range problems {
		if p.Fatal {
			return nil, errors.New(p.String())
		}
	}
	return source, nil
}

func (h *words) serveHeld(w http.ResponseWriter, _ *http.Request) {
	words, err := h.held()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(words) // the browser may have disconnected
}

func (h *words) serveHold(w http.ResponseWriter, r *http.Request) {
	if err := h.hold(r.Context(), r.URL.Query()["word"]); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func newWords(operatorDir, server string) *words {
	return &words{list: filepath.Join(operatorDir, heldSet+".txt"), server: server, operator: operatorDir}
}
