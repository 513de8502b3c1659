package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// VolumeCommand is what helpers run instead of sleep, ls, cat and tee, which the image lacks.
func VolumeCommand() *cli.Command {
	return &cli.Command{
		Name: "volume", Summary: "Work on a volume inside a pod; barrage fleet restore runs these",
		Commands: []*cli.Command{
			{Name: "hold", Summary: "Wait for a signal, so that the pod keeps its volume", Action: cli.Do(nil, waitForSignal), Examples: "barrage fleet volume hold"},
			{Name: "list", Args: "DIR", Summary: "List the backups in a directory", Action: cli.Do(nil, listBackups), Examples: "barrage fleet volume list /backups"},
			{Name: "read", Args: "FILE", Summary: "Copy a file to standard output", Action: cli.Do(nil, readFile), Examples: "barrage fleet volume read all.backup"},
			{Name: "write", Args: "FILE", Summary: "Copy standard input to a new file", Action: cli.Do(nil, writeFile), Examples: "barrage fleet volume write key.txt"},
		},
	}
}

func waitForSignal(ctx context.Context, _ *cli.Call, _ *cli.NoFlags) error {
	<-ctx.Done()
	return nil
}

// A File is a backup on the volume.
type File struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	Newest bool   `json:"newest,omitempty"` // of its kind and cluster

	// Listing is the location.Listing.Summary of the volume. Only the newest backups have it.
	Listing string `json:"listing,omitempty"`
}

// Files are sorted by name.
type Files []File

// Print prints a line for each file.
func (files Files) Print(w io.Writer) error {
	for _, f := range files {
		fmt.Fprintf(w, "%-52s %d bytes\n", f.Name, f.Bytes)
	}
	return nil
}

func listBackups(ctx context.Context, call *cli.Call, _ *cli.NoFlags) error {
	entries, err := os.ReadDir(call.Args[0])
	if err != nil {
		return err
	}

	newest, _ := location.Find(ctx, call.Args[0], nil, "", nil) // it fails if there is none
	files := Files{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ".backup" { // an old one may just have been removed
			file := File{Name: e.Name(), Bytes: info.Size()}
			if i := slices.IndexFunc(newest.Files, func(f location.File) bool { return filepath.Base(f.Name) == e.Name() }); i >= 0 {
				file.Newest = true
				file.Listing = newest.Files[i].Listing.Summary()
			}
			files = append(files, file)
		}
	}
	return call.Print(files, files.Print)
}

func readFile(_ context.Context, call *cli.Call, _ *cli.NoFlags) error {
	if call.JSON {
		return ops.Usagef("the output is the file itself; remove -o json")
	}

	f, err := os.Open(call.Args[0])
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(call.Out, f)
	return err
}

func writeFile(_ context.Context, call *cli.Call, _ *cli.NoFlags) error {
	f, err := os.OpenFile(call.Args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	n, err := io.Copy(f, call.In)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return call.Printf(File{Name: f.Name(), Bytes: n}, "wrote %d bytes", n)
}
