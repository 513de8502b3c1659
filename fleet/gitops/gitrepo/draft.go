package gitrepo

import (
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage"
)

// A Draft is the files of a new commit. Commit returns the first error of its edits.
type Draft struct {
	Author Author // zero: git's own, or a placeholder

	clone  *Clone
	parent string
	before object.TreeEntry // the parent's root folder
	root   object.TreeEntry // the root folder with the edits so far
	err    error
}

// Draft begins a commit with the files of its parent. Without a parent, it begins a new history.
func (c *Clone) Draft(parent string) *Draft {
	if parent == "" {
		return &Draft{clone: c}
	}
	root, err := c.entry(parent, "")
	return &Draft{clone: c, parent: parent, before: root, root: root, err: err}
}

// Write adds or replaces a file.
func (d *Draft) Write(name string, content []byte) {
	blob := &plumbing.MemoryObject{}
	blob.SetType(plumbing.BlobObject)
	_, _ = blob.Write(content) // to memory
	hash, err := put(d.clone.store, blob)
	d.set(name, object.TreeEntry{Mode: filemode.Regular, Hash: hash}, err)
}

// Remove removes a file or folder, if it exists.
func (d *Draft) Remove(name string) { d.set(name, object.TreeEntry{}, nil) }

// Copy replaces a file or folder with its version in another commit. The name "" stands for the whole tree.
func (d *Draft) Copy(name, sourceCommit string) {
	e, err := d.clone.entry(sourceCommit, name)
	d.set(name, e, err)
}

// Unchanged reports whether the files are those of the parent.
func (d *Draft) Unchanged() bool { return d.err == nil && d.root == d.before }

// Commit stores the commit in the clone, and returns its hash.
func (d *Draft) Commit(ctx context.Context, message string) (string, error) {
	// A commit needs a tree, even if all files have been removed.
	if d.err == nil && d.root.Hash.IsZero() {
		d.root.Hash, d.err = save(d.clone.store, &object.Tree{})
	}
	if d.err != nil {
		return "", d.err
	}

	commit := NewCommit{Tree: d.root.Hash, Message: message, Author: d.Author}
	if d.parent != "" {
		commit.Parents = []plumbing.Hash{plumbing.NewHash(d.parent)}
	}
	hash, err := d.clone.backend.Commit(ctx, commit)
	return hash.String(), err
}

// set puts e at a path; the zero entry removes the path. err is the caller's error from making e, if any.
// The draft remembers its first error, and ignores all later edits.
func (d *Draft) set(name string, e object.TreeEntry, err error) {
	if d.err == nil {
		d.err = err
	}
	if d.err == nil {
		d.root, d.err = d.replace(d.root, name, e)
	}
}

// replace stores and returns a copy of folder that has e at the relative path name. If that leaves the
// folder empty, it returns the zero entry, because Git has no empty folders.
func (d *Draft) replace(folder object.TreeEntry, name string, e object.TreeEntry) (result object.TreeEntry, err error) {
	if name == "" {
		return e, nil
	}

	entries, err := d.clone.children(folder)
	if err != nil {
		return result, err
	}

	// For the name a/b/c, take out the child a, replace b/c in it, and put it back.
	first, rest, _ := strings.Cut(name, "/")
	var child object.TreeEntry
	if i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == first }); i >= 0 {
		child = entries[i]
		entries = slices.Delete(entries, i, i+1)
	}

	if child, err = d.replace(child, rest, e); err != nil {
		return result, err
	}
	child.Name = first
	if !child.Hash.IsZero() {
		entries = append(entries, child)
	}

	if len(entries) == 0 {
		return result, nil
	}
	sort.Sort(object.TreeEntrySorter(entries))
	hash, err := save(d.clone.store, &object.Tree{Entries: entries})
	return object.TreeEntry{Mode: filemode.Dir, Hash: hash}, err
}

func save(store storage.Storer, o object.Object) (plumbing.Hash, error) {
	encoded := store.NewEncodedObject()
	if err := o.Encode(encoded); err != nil {
		return plumbing.ZeroHash, err
	}
	return put(store, encoded)
}

// put stores an object, unless it exists. Most files of a wave are unchanged, and compressing them is slow.
func put(store storage.Storer, o plumbing.EncodedObject) (plumbing.Hash, error) {
	if store.HasEncodedObject(o.Hash()) == nil {
		return o.Hash(), nil
	}
	return store.SetEncodedObject(o)
}
