package machine_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
)

func TestFrame(t *testing.T) {
	entry := machine.EndEntry(append(machine.BeginEntry([]byte("before")), "content"...), len("before"))[len("before"):]
	if got, err := machine.OpenEntry(entry); err != nil || string(got) != "content" {
		t.Fatalf("OpenEntry = %q, %v", got, err)
	}
	for i := range entry {
		damaged := bytes.Clone(entry)
		damaged[i] ^= 0x40
		want := machine.ErrCorrupt
		if i == 0 {
			want = machine.ErrNewer
		}
		if _, err := machine.OpenEntry(damaged); !errors.Is(err, want) {
			t.Errorf("byte %d is damaged: %v, want %v", i, err, want)
		}
	}
	for n := range len(entry) {
		if _, err := machine.OpenEntry(entry[:n]); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("truncated after %d bytes: %v", n, err)
		}
	}
}

func TestValueBelongsToItsKey(t *testing.T) {
	value := machine.EndValue([]byte("key"), append(machine.BeginValue(nil), "content"...))
	if got, err := machine.OpenValue([]byte("key"), value); err != nil || string(got) != "content" {
		t.Fatalf("OpenValue = %q, %v", got, err)
	}
	if _, err := machine.OpenValue([]byte("kez"), value); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("a value with another key: %v", err)
	}
	for i := range value {
		damaged := bytes.Clone(value)
		damaged[i] ^= 1
		if _, err := machine.OpenValue([]byte("key"), damaged); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("byte %d is damaged: %v", i, err)
		}
	}
	if _, err := machine.OpenValue([]byte("key"), value[:3]); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("a truncated value: %v", err)
	}
}

func TestPrefixEnd(t *testing.T) {
	for prefix, want := range map[string]string{"a": "b", "a\xff": "b", "a\x00": "a\x01", "\x01\xff\xff": "\x02"} {
		if got := string(machine.PrefixEnd([]byte(prefix))); got != want {
			t.Errorf("PrefixEnd(%q) = %q, want %q", prefix, got, want)
		}
	}
}
