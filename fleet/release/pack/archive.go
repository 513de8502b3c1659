package pack

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"time"
)

// A File is a file of an archive or, when its name ends in a slash, a folder.
type File struct {
	Name    string
	Mode    int64
	Owner   int
	Content []byte
}

// TarGz packs files in the given order. All of them get the same time.
func TarGz(modified time.Time, files ...File) ([]byte, error) {
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zip)
	for _, f := range files {
		err := archive.WriteHeader(&tar.Header{Name: f.Name, Mode: f.Mode, Uid: f.Owner, Gid: f.Owner, Size: int64(len(f.Content)), ModTime: modified})
		if err != nil {
			return nil, err
		}
		if _, err := archive.Write(f.Content); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(archive.Close(), zip.Close()); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}

// Archive returns a .tar.gz with the program and its licence texts.
func (p Program) Archive() ([]byte, error) {
	return TarGz(p.Time(), p.executable(), File{licensesName, 0o644, 0, licenseTexts(p.self, p.components)})
}

func (p Program) executable() File { return File{"barrage", 0o755, 0, p.content} }
