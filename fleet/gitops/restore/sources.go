package restore

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/backup/location"
)

// Sources say what is restored. Without Files, Backups and Survivor, it is the newest scheduled backup.
type Sources struct {
	Files    []string        // the backups that the user named with --from
	Local    []location.File // the backups that Files stand for, if some were downloaded
	Backups  []string        // names on the volume of the scheduled backups
	Survivor string          // a voter that still has its data

	Identity, Erase []byte // contents of the files for --identity and --erase of "core restore"; nil: not given
	Time            string // the value for --time of "core restore"
}

// onVolume reports whether the restore reads from the volume of the scheduled backups.
func (s Sources) onVolume() bool { return len(s.Backups) > 0 || len(s.Files) == 0 && s.Survivor == "" }

func (s Sources) String() string {
	return cmp.Or(strings.TrimSpace(strings.Join(slices.Concat(s.Files, s.Backups, []string{s.Survivor}), " ")), "the newest backup")
}

// List returns the scheduled backups.
func (r *Restore) List(ctx context.Context) (_ Files, err error) {
	defer r.removeHelpers(ctx)
	if r.backups, err = r.backupHelper(ctx); err != nil {
		return nil, err
	}
	if err := r.awaitHelpers(ctx); err != nil {
		return nil, err
	}
	return r.listBackups(ctx)
}

func (r *Restore) listBackups(ctx context.Context) (files Files, err error) {
	err = r.backups.call(ctx, nil, &files, "fleet", "volume", "list", volumeDir)
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("the volume %s has no backup; name other sources with --from or --survivor", r.backups.claim)
	}
	return files, err
}

// chooseBackups selects the files once, so that the restore reads the same ones as its dry run.
func (r *Restore) chooseBackups(ctx context.Context) error {
	files, err := r.listBackups(ctx)
	if err != nil {
		return err
	}

	if len(r.Sources.Backups) == 0 {
		r.chosenBackups = slices.DeleteFunc(files, func(f File) bool { return !f.Newest })
		if len(r.chosenBackups) == 0 {
			return errors.New("no file on the volume has the name of a scheduled backup; name files with --backup")
		}
	}

	for _, name := range r.Sources.Backups {
		i := slices.IndexFunc(files, func(f File) bool { return f.Name == path.Base(name) })
		if i < 0 {
			return fmt.Errorf("the volume %s has no backup %s; --list shows the names", r.backups.claim, name)
		}
		r.chosenBackups = append(r.chosenBackups, files[i])
	}
	return nil
}

// give writes content to a file on the helper's in-memory volume, and adds --FLAG=FILE to h.flags.
// It does nothing if content is nil.
func (h *helper) give(ctx context.Context, flag string, content []byte) error {
	if content == nil {
		return nil
	}
	file := path.Join(memoryDir, flag)
	h.flags = append(h.flags, "--"+flag+"="+file)
	return h.call(ctx, bytes.NewReader(content), new(File), "fleet", "volume", "write", file)
}

// withSources calls run with the input and the arguments of core restore.
func (r *Restore) withSources(ctx context.Context, run func(stdin io.Reader, args []string) error) error {
	// From the step "changing" on, the survivor's data has been moved aside.
	var from []string
	if r.Sources.Survivor != "" && r.journal.step == changing {
		from = append(from, r.journal.asideDir())
	} else if r.Sources.Survivor != "" {
		from = append(from, dataDir)
	}

	args := append([]string{"core", "restore", "--node=" + r.target.name, "--advertise=" + r.target.address()}, r.target.helper.flags...)
	if r.Sources.Time != "" { // the image of an older release lacks the flag
		args = append(args, "--time="+r.Sources.Time)
	}
	if len(r.chosenBackups)+len(r.Sources.Files) == 0 { // the survivor is the only source
		return run(nil, append(args, "--from="+from[0]))
	}

	// Backups reach the command as a tar archive on its standard input.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stdin, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		packed <- r.pack(ctx, w)
		_ = w.Close()
	}()

	err := run(stdin, append(args, "--from="+strings.Join(append(from, "-"), ",")))
	if err != nil {
		cancel()
	}
	_, _ = io.Copy(io.Discard, stdin) // what the command has left unread

	// If packing failed only because we cancelled it, the command's error says all.
	packErr := <-packed
	if err == nil || !errors.Is(packErr, context.Canceled) {
		return errors.Join(packErr, err)
	}
	return err
}

// pack writes the backups as a tar archive. That also checks their sizes.
func (r *Restore) pack(ctx context.Context, to io.Writer) error {
	w := tar.NewWriter(to)
	for _, f := range r.chosenBackups {
		err := w.WriteHeader(tarHeader(f.Name, f.Bytes, len(r.Sources.Backups) == 0, f.Listing))
		if err == nil {
			err = r.backups.run(ctx, nil, w, "fleet", "volume", "read", path.Join(volumeDir, f.Name))
		}
		if err == nil {
			err = w.Flush()
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", f.Name, err)
		}
	}

	files := r.Sources.Local
	if files == nil {
		for _, name := range r.Sources.Files {
			files = append(files, location.NamedFile(name))
		}
	}
	for _, file := range files {
		if err := packFile(w, file); err != nil {
			return err
		}
	}
	return w.Close()
}

// tarHeader describes a backup. name must be what the user would type, because core restore may suggest it.
// listed is true if the backup was found by listing a location, and false if the user named it.
// listing is the summary of that location, from which core restore learns of a clone's backups.
func tarHeader(name string, size int64, listed bool, listing string) *tar.Header {
	header := &tar.Header{Name: name, Size: size}
	switch {
	case !listed:
		header.PAXRecords = map[string]string{location.NamedRecord: "true"}
	case listing != "":
		header.PAXRecords = map[string]string{location.ListingRecord: listing}
	}
	return header
}

// explainSources adapts an error of core restore, which knows only --from, to the flags of this command.
func (r *Restore) explainSources(err error) error {
	text := err.Error()
	if r.backups != nil {
		if len(r.Sources.Files) == 0 {
			text = strings.ReplaceAll(text, "  --from ", "  --backup ")
		}
		text += "\nTo use other backups, name them with --backup NAME,NAME; --list shows the names"
	}
	if r.Sources.Survivor != "" && strings.Contains(text, dataDir) {
		text += fmt.Sprintf("\n%s stands for --survivor %s", dataDir, r.Sources.Survivor)
	}

	if text == err.Error() {
		return err
	}
	return errors.New(text)
}

func packFile(w *tar.Writer, file location.File) error {
	f, err := os.Open(file.Path())
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := w.WriteHeader(tarHeader(file.Name, info.Size(), file.Listed, file.Listing.Summary())); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
