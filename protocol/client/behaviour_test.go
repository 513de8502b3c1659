package client_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// A line is one line of protocol/testdata/behaviour. The README there explains the
// members.
type line struct {
	Test      string   `json:"test"`
	Endpoints []string `json:"endpoints"`
	Timeout   int      `json:"timeout"`
	Pings     string   `json:"pings"`
	Needs     []string `json:"needs"` // the optional features that the test needs

	Part      string         `json:"part"`
	Play      string         `json:"play"`
	Connected map[string]any `json:"connected"`

	App  string `json:"app"`
	Sees string `json:"sees"`
	Room string `json:"room"`
	Text string `json:"text"`
	On   any    `json:"on"`

	Traceparent string `json:"traceparent"`
	Key         string `json:"key"`
	ReplyTo     uint64 `json:"reply_to"`
	Repeat      int    `json:"repeat"`
	Kind        string `json:"kind"`
	Seq         uint64 `json:"seq"`
	Reason      string `json:"reason"`

	Shows []uint64 `json:"shows"`
	Epoch string   `json:"epoch"`

	Dial     any            `json:"dial"`
	Refused  bool           `json:"refused"`
	Client   map[string]any `json:"client"`
	Reply    map[string]any `json:"reply"`
	Server   map[string]any `json:"server"`
	And      map[string]any `json:"and"`
	Cut      bool           `json:"cut"`
	Down     *bool          `json:"down"`
	Attempts []int          `json:"attempts"`
	Closes   bool           `json:"closes"`
	Wait     int            `json:"wait"`

	As        string `json:"as"`
	To        string `json:"to"`
	Within    []int  `json:"within"`
	Early     any    `json:"early"`
	Meanwhile any    `json:"meanwhile"`

	all map[string]any
	at  string // file and number
}

func readLines(t *testing.T, path string) []line {
	t.Helper()
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []line
	for i, raw := range bytes.Split(bytes.TrimSpace(file), []byte("\n")) {
		l := line{at: fmt.Sprintf("%s:%d", filepath.Base(path), i+1)}
		if err := json.Unmarshal(raw, &l.all); err != nil {
			t.Fatalf("%s: %v", l.at, err)
		}
		if err := json.Unmarshal(raw, &l); err != nil {
			t.Fatalf("%s: %v", l.at, err)
		}
		lines = append(lines, l)
	}
	return lines
}

// unfold replaces each line that refers to a shared part with the lines of that part.
func unfold(t *testing.T, lines []line, parts map[string][]line) []line {
	t.Helper()
	var out []line
	for _, l := range lines {
		if l.Play == "" {
			out = append(out, l)
			continue
		}
		part := unfold(t, parts[l.Play], parts)
		if len(part) == 0 {
			t.Fatalf("%s: unknown part %q", l.at, l.Play)
		}
		if l.Within != nil {
			part[0].Within = l.Within
		}
		for i, p := range part {
			if connected, ok := p.Reply["connected"].(map[string]any); ok && l.Connected != nil {
				more := maps.Clone(connected)
				maps.Copy(more, l.Connected)
				part[i].Reply = map[string]any{"connected": more}
			}
			part[i].at = l.at + ", " + p.at
		}
		out = append(out, part...)
	}
	return out
}

// lackedFeatures are the optional features of docs/reference/client-authors.md that this SDK does not have.
var lackedFeatures = []string{"starting_again", "reviving", "signing_out", "ignoring"}

// TestBehaviour runs the tests that the SDKs of all languages share.
func TestBehaviour(t *testing.T) {
	folder := filepath.Join("..", "testdata", "behaviour")
	parts := map[string][]line{}
	name := ""
	for _, l := range readLines(t, filepath.Join(folder, "parts.jsonl")) {
		if l.Part != "" {
			name = l.Part
		} else {
			parts[name] = append(parts[name], l)
		}
	}
	files, err := filepath.Glob(filepath.Join(folder, "*.jsonl"))
	if err != nil || len(files) < 2 {
		t.Fatalf("found %v, %v", files, err)
	}
	for _, file := range files {
		if filepath.Base(file) == "parts.jsonl" {
			continue
		}
		var tests [][]line
		for _, l := range readLines(t, file) {
			if l.Test != "" {
				tests = append(tests, nil)
			}
			tests[len(tests)-1] = append(tests[len(tests)-1], l)
		}
		for _, test := range tests {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".jsonl")+"/"+test[0].Test, func(t *testing.T) {
				for _, feature := range test[0].Needs {
					if slices.Contains(lackedFeatures, feature) {
						t.Logf("left out: it needs %s", feature)
						return
					}
				}
				synctest.Test(t, func(t *testing.T) { play(t, test[0], unfold(t, test[1:], parts)) })
			})
		}
	}
}
