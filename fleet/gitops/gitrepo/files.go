package gitrepo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A place is a path in a commit.
type place struct{ commit, name string }

// maxEntries limits Clone.entries. A rollout compares the same folders at every step.
const maxEntries = 16 * MaxHistory

// entry returns a file or folder of a commit. Its hash is zero if there is none.
func (c *Clone) entry(commit, name string) (e object.TreeEntry, err error) {
	e, cached := c.entries[place{commit, name}]
	if cached {
		return e, nil
	}

	if len(c.entries) >= maxEntries {
		clear(c.entries)
	}
	if e, err = c.find(commit, name); err == nil {
		c.entries[place{commit, name}] = e
	}
	return e, err
}

func (c *Clone) find(commit, name string) (e object.TreeEntry, err error) {
	if name == "" {
		o, err := c.object(commit)
		if err != nil {
			return e, fmt.Errorf("commit %s: %w", commit, err)
		}
		return object.TreeEntry{Mode: filemode.Dir, Hash: o.TreeHash}, nil
	}

	dir, base := path.Split(name)
	folder, err := c.entry(commit, strings.TrimSuffix(dir, "/"))
	if err != nil {
		return e, err
	}

	entries, err := c.children(folder)
	if i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == base }); i >= 0 {
		e = entries[i]
	}
	return e, err
}

// children returns nothing unless e is a folder.
func (c *Clone) children(e object.TreeEntry) ([]object.TreeEntry, error) {
	if e.Mode != filemode.Dir {
		return nil, nil
	}
	tree, err := object.GetTree(c.store, e.Hash)
	if err != nil {
		return nil, err
	}
	return tree.Entries, nil
}

// Same reports whether files or folders are equal in two commits, or missing in both.
func (c *Clone) Same(a, b string, names ...string) (bool, error) {
	for _, name := range names {
		inA, errA := c.entry(a, name)
		inB, errB := c.entry(b, name)
		if err := cmp.Or(errA, errB); err != nil || inA != inB {
			return false, err
		}
	}
	return true, nil
}

// Has reports whether a commit has a file or folder.
func (c *Clone) Has(commit, name string) (bool, error) {
	e, err := c.entry(commit, name)
	return !e.Hash.IsZero(), err
}

// Names returns the names of the files and folders in a folder of a commit; none if there is no such folder.
func (c *Clone) Names(commit, folder string) (names []string, err error) {
	e, err := c.entry(commit, folder)
	if err != nil {
		return nil, err
	}

	entries, err := c.children(e)
	for _, child := range entries {
		names = append(names, child.Name)
	}
	return names, err
}

// File returns a file of a commit, or fs.ErrNotExist.
func (c *Clone) File(commit, name string) ([]byte, error) {
	e, err := c.entry(commit, name)
	switch {
	case err != nil:
		return nil, err
	case e.Hash.IsZero():
		return nil, fmt.Errorf("%s in commit %.12s: %w", name, commit, fs.ErrNotExist)
	case !e.Mode.IsFile():
		return nil, fmt.Errorf("%s in commit %.12s is not a file", name, commit)
	default:
		return c.blob(e.Hash)
	}
}

func (c *Clone) blob(hash plumbing.Hash) ([]byte, error) {
	o, err := c.store.EncodedObject(plumbing.BlobObject, hash)
	if err != nil {
		return nil, err
	}
	r, err := o.Reader()
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(r)
	return content, errors.Join(err, r.Close())
}

// Files returns the files below some folders of a commit, by their whole paths.
func (c *Clone) Files(commit string, folders ...string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, folder := range folders {
		e, err := c.entry(commit, folder)
		if err == nil {
			err = c.collect(files, folder, e)
		}
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

func (c *Clone) collect(files map[string][]byte, name string, e object.TreeEntry) (err error) {
	if e.Mode.IsFile() {
		files[name], err = c.blob(e.Hash)
		return err
	}

	entries, err := c.children(e)
	for _, child := range entries {
		if err := c.collect(files, name+"/"+child.Name, child); err != nil {
			return err
		}
	}
	return err
}

// Changed returns the files that differ between two commits.
func (c *Clone) Changed(a, b string) (names []string, err error) {
	var trees [2]*object.Tree
	for i, commit := range []string{a, b} {
		o, err := c.object(commit)
		if err == nil {
			trees[i], err = o.Tree()
		}
		if err != nil {
			return nil, err
		}
	}

	changes, err := object.DiffTree(trees[0], trees[1])
	for _, change := range changes {
		names = append(names, cmp.Or(change.To.Name, change.From.Name))
	}
	return names, err
}
