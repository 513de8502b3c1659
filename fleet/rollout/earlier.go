package rollout

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Files returns the rendered files of a commit.
func (r *Repo) Files(ctx context.Context, commit string) (map[string][]byte, error) {
	out, err := r.git(ctx, "ls-tree", "-r", "--name-only", commit, "--", clusters)
	if err != nil {
		return nil, err
	}
	names := strings.Split(out, "\n")
	files := map[string][]byte{}
	return files, r.blobs(ctx, commit+":", names, "", func(name string, content []byte) { files[name] = content })
}

// Descriptions returns the descriptions up to a commit, each once. First come those that
// were there when folders changed, from the newest on. The others may never have run.
func (r *Repo) Descriptions(ctx context.Context, commit string) (texts [][]byte, err error) {
	var commits []string
	for _, changed := range []string{clusters, Description} {
		out, err := r.git(ctx, "rev-list", "--max-count="+strconv.Itoa(maxHistory), commit, "--", changed)
		if err != nil {
			return nil, err
		}
		commits = append(commits, strings.Fields(out)...)
	}
	err = r.blobs(ctx, "", commits, ":"+Description, func(_ string, text []byte) {
		if !slices.ContainsFunc(texts, func(t []byte) bool { return bytes.Equal(t, text) }) {
			texts = append(texts, text)
		}
	})
	return texts, err
}

// blobs reads the files prefix+name+suffix with one git command. It skips missing ones.
func (r *Repo) blobs(ctx context.Context, prefix string, names []string, suffix string, found func(name string, content []byte)) error {
	var request bytes.Buffer
	for _, name := range names {
		fmt.Fprintln(&request, prefix+name+suffix)
	}
	out, err := run(ctx, r.dir, &request, "cat-file", "--batch=%(objectsize) %(objecttype)")
	if err != nil {
		return err
	}
	for _, name := range names {
		var header []byte
		header, out, _ = bytes.Cut(out, []byte("\n"))
		number, kind, _ := strings.Cut(string(header), " ")
		if size, err := strconv.Atoi(number); err == nil && size < len(out) {
			if kind == "blob" {
				found(name, out[:size])
			}
			out = out[size+1:]
		}
	}
	return nil
}

// Current returns the revisions at which a folder is as it is now.
func (r *Repo) Current(ctx context.Context, folder string) (m Moved, err error) {
	if m.Commit, err = r.git(ctx, "rev-list", "--max-count=1", "HEAD", "--", folder); err == nil && m.Commit != "" {
		m.Revisions, err = r.Revisions(ctx, m.Commit, []string{folder})
	}
	return m, err
}
