package pack

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// userID is an unprivileged user. The Kubernetes manifests use the same number.
const userID = 65532

var user = fmt.Sprintf("%d:%d", userID, userID)

// environment makes "barrage dev" reachable from outside its container. Other
// subcommands have no setting of this name.
var environment = []string{"BARRAGE_HTTP=0.0.0.0:8080"}

// Annotations of the OCI image specification, and the annotation from which
// containerd takes the name of an image in a layout.
const (
	annotation     = "org.opencontainers.image."
	containerdName = "io.containerd.image.name"
)

// Media types of an SPDX document, and of the empty configuration in the manifest that attaches it to an image.
const (
	typeSPDX  = "application/spdx+json"
	typeEmpty = "application/vnd.oci.empty.v1+json"
)

const certificatesPath = "etc/ssl/certs/ca-certificates.crt"

// HasImage reports whether containers can run the program.
func (p Program) HasImage() bool { return p.Platform.OS == "linux" }

func hasImage(programs []Program) bool { return slices.ContainsFunc(programs, Program.HasImage) }

// Image returns the container image of a program for Linux.
func (p Program) Image() (v1.Image, error) {
	created := v1.Time{Time: p.Time()}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.ConfigFile(image, &v1.ConfigFile{
		OS: p.Platform.OS, Architecture: p.Platform.Architecture, Created: created,
		RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/barrage"}, User: user, WorkingDir: "/", Labels: labels(p),
			Env: environment, ExposedPorts: map[string]struct{}{"8080/tcp": {}},
		},
	})
	if err != nil {
		return nil, err
	}

	// The fields of a File are its name, mode, owner and content.
	base, err := layer(
		File{"etc/", 0o755, 0, nil}, File{"etc/ssl/", 0o755, 0, nil}, File{"etc/ssl/certs/", 0o755, 0, nil},
		File{certificatesPath, 0o644, 0, rootCAs()},
		File{"tmp/", 0o1777, 0, nil},      // "barrage dev" without --data
		File{"data/", 0o700, userID, nil}, // Docker gives a new volume that is mounted here the same owner
	)
	if err != nil {
		return nil, err
	}
	program, err := layer(p.executable(), File{licensesName, 0o644, 0, Licenses([]Program{p})})
	if err != nil {
		return nil, err
	}

	image, err = mutate.Append(image,
		mutate.Addendum{Layer: base, History: v1.History{Created: created, CreatedBy: "certificates of authorities"}},
		mutate.Addendum{Layer: program, History: v1.History{Created: created, CreatedBy: "go build"}},
	)
	if err != nil {
		return nil, err
	}
	return mutate.Annotations(image, labels(p)).(v1.Image), nil
}

func labels(p Program) map[string]string {
	all := map[string]string{
		annotation + "title":       "Barrage",
		annotation + "description": "Messaging for live rooms: every process is a subcommand",
		annotation + "licenses":    "Apache-2.0",
		annotation + "version":     p.Version,
		annotation + "created":     p.Time().Format(time.RFC3339),
	}
	if revision := p.setting("vcs.revision"); revision != "" {
		all[annotation+"revision"] = revision
	}
	return all
}

// layer packs files without their times, so that the same files give the same digest.
func layer(files ...File) (v1.Layer, error) {
	packed, err := TarGz(time.Unix(0, 0), files...)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed)), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
}

// WriteLayout writes an OCI layout at dir: an index named ref with one image for each
// program, and the list of components of each image. It returns the digest of the index.
func WriteLayout(dir, ref string, programs []Program) (v1.Hash, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	var images []v1.Image
	for _, p := range programs {
		image, err := p.Image()
		if err != nil {
			return v1.Hash{}, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &p.Platform}})
		images = append(images, image)
	}
	index = mutate.Annotations(index, labels(programs[0])).(v1.ImageIndex)

	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		return v1.Hash{}, err
	}
	if err := path.AppendIndex(index, layout.WithAnnotations(map[string]string{annotation + "ref.name": programs[0].Tag(), containerdName: ref})); err != nil {
		return v1.Hash{}, err
	}

	for i, image := range images {
		list, err := SPDX(programs[i : i+1])
		if err != nil {
			return v1.Hash{}, err
		}
		// Some scanners look for the list that belongs to the image of their
		// platform, others for the one that belongs to the index that a tag refers
		// to.
		for _, subject := range []partial.Describable{image, index} {
			if err := attach(path, subject, list); err != nil {
				return v1.Hash{}, err
			}
		}
	}
	return index.Digest()
}

// attach adds a document to the layout, in a manifest that names its subject.
// Registries and scanners find it that way (OCI image specification 1.1, referrers).
func attach(path layout.Path, subject partial.Describable, content []byte) error {
	target, err := partial.Descriptor(subject)
	if err != nil {
		return err
	}
	empty, err := blob(path, typeEmpty, []byte("{}"))
	if err != nil {
		return err
	}
	list, err := blob(path, typeSPDX, content)
	if err != nil {
		return err
	}

	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, ArtifactType: typeSPDX,
		Config: empty, Layers: []v1.Descriptor{list},
		Subject: &v1.Descriptor{MediaType: target.MediaType, Digest: target.Digest, Size: target.Size},
	})
	if err != nil {
		return err
	}

	entry, err := blob(path, types.OCIManifestSchema1, manifest)
	if err != nil {
		return err
	}
	entry.ArtifactType = typeSPDX
	return path.AppendDescriptor(entry)
}

// blob writes content into the layout, and returns its descriptor.
func blob(path layout.Path, kind types.MediaType, content []byte) (v1.Descriptor, error) {
	digest, size, err := v1.SHA256(bytes.NewReader(content))
	if err != nil {
		return v1.Descriptor{}, err
	}
	return v1.Descriptor{MediaType: kind, Digest: digest, Size: size}, path.WriteBlob(digest, io.NopCloser(bytes.NewReader(content)))
}
