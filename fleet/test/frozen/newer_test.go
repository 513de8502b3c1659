package frozen

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	nextLevel       = string(rune(rpc.Level + 1)) // as one stored byte
	controlLevelKey = "level above 1: start a newer version of barrage"
)

// Each sample has the next level, and a record in front of it that this version cannot parse.
func TestNewerDataGivesExitCode4(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, data := range map[string]string{
		"control": directoryWith(t, 0, map[string]string{controlLevelKey: nextLevel, "B": "a new kind"}),
		"rooms":   directoryWith(t, 1, map[string]string{"m" + nextLevel: "", "m": "a new clock"}),
		"member":  newerMember(t),
	} {
		t.Run(name, func(t *testing.T) {
			wantNewerSource(t, data)
			wantNewer(t, inProcess(t), coreCommand(t, data)...)
		})
	}

	t.Run("backup", func(t *testing.T) {
		var content bytes.Buffer
		_, err := backup.NewWriter(&content, backup.Header{Version: "9.1.0", Level: rpc.Level + 1})
		check(t, err)
		file := filepath.Join(t.TempDir(), "all.backup")
		check(t, os.WriteFile(file, content.Bytes(), 0o600))

		wantNewerSource(t, file)
	})
}

func wantNewerSource(t *testing.T, source string) {
	t.Helper()
	wantNewer(t, inProcess(t), "core", "inspect", source)
	wantNewer(t, inProcess(t), "core", "restore", "--yes", "--node", nodeName, "--from", source, "--data", t.TempDir())
}

func wantNewer(t *testing.T, barrage program, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	err := barrage(ctx, args, io.Discard)

	var coded interface{ ExitCode() int }
	switch {
	case !errors.As(err, &coded) || coded.ExitCode() != 4:
		t.Errorf("%s: want exit code 4, got: %v", args[:2], err)
	case strings.Contains(err.Error(), "corrupt") || strings.Contains(err.Error(), "damaged"):
		t.Errorf("%s: the error speaks of damage: %v", args[:2], err)
	}
}

// coreCommand returns the arguments that start a core node on a frozen directory.
func coreCommand(t *testing.T, data string) []string {
	keys := t.TempDir()
	certificate := filepath.Join(keys, "core")
	c := inProcess(t).client(t)
	c.run("cert init --cluster dev --dir", keys)
	c.run("cert issue --role core --name "+nodeName, "--dir", keys, "--out", certificate)

	return []string{
		"core", "--node", nodeName, "--data", data, "--tls", certificate,
		"--listen", rig.FreeAddress(t), "--ops-listen", anyPort, "--storage-ballast", "0",
	}
}

// directoryWith returns a data directory of 0.4.0 with further records in the store of a shard.
func directoryWith(t *testing.T, shard uint32, records map[string]string) string {
	data := unzip(t, "testdata/0.4.0/data.zip")
	state, err := store.Open(store.Options{
		Dir: filepath.Join(data, "state"), Log: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) }, OnWork: func() {},
	})
	check(t, err)
	position, err := state.Position(shard)
	check(t, err)

	batch := state.NewBatch()
	writer := batch.Writer(store.Space{Shard: shard, Generation: position.Generation})
	for key, content := range records {
		writer.Set([]byte(key), machine.EndValue([]byte(key), append(machine.BeginValue(nil), content...)))
	}
	check(t, errors.Join(batch.Commit(), batch.Close(), state.Close()))
	return data
}

func newerMember(t *testing.T) string {
	data := t.TempDir()
	check(t, os.WriteFile(filepath.Join(data, "MEMBER"), []byte(`{"shards": "a new form", "level": 99}`), 0o600))
	return data
}
