package gitrepo

import (
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// MaxHistory is how many commits a search reads.
const MaxHistory = 2000

// A Commit is one commit, without its files.
type Commit struct {
	Hash            string
	Parents         []string
	Time            time.Time
	Author, Message string
	Signed          bool // by any key
}

// Parent returns the first parent; empty if there is none.
func (c Commit) Parent() string {
	if len(c.Parents) == 0 {
		return ""
	}
	return c.Parents[0]
}

func (c *Clone) object(hash string) (*object.Commit, error) {
	return object.GetCommit(c.store, plumbing.NewHash(hash))
}

func summary(o *object.Commit) Commit {
	c := Commit{Hash: o.Hash.String(), Time: o.Committer.When.UTC(), Author: o.Author.Name, Message: o.Message, Signed: o.PGPSignature != ""}
	for _, p := range o.ParentHashes {
		c.Parents = append(c.Parents, p.String())
	}
	return c
}

// Read returns a commit.
func (c *Clone) Read(hash string) (Commit, error) {
	o, err := c.object(hash)
	if err != nil {
		return Commit{}, err
	}
	return summary(o), nil
}

// Log returns the newest commits up to head. Each comes before its parents, whatever their clocks said.
func (c *Clone) Log(head string) (log []Commit, err error) {
	first, err := c.object(head)
	if err != nil {
		return nil, err
	}

	unvisited := map[string]Commit{}
	err = object.NewCommitIterCTime(first, nil, nil).ForEach(func(o *object.Commit) error {
		if len(unvisited) == MaxHistory {
			return storer.ErrStop
		}
		unvisited[o.Hash.String()] = summary(o)
		return nil
	})

	// List each commit after its parents, and then reverse the list.
	var visit func(hash string)
	visit = func(hash string) {
		if commit, ok := unvisited[hash]; ok {
			delete(unvisited, hash)
			for _, p := range commit.Parents {
				visit(p)
			}
			log = append(log, commit)
		}
	}
	visit(head)
	slices.Reverse(log)
	return log, err
}

// LastChange returns the commit since which a file or folder is as it is at hash.
func (c *Clone) LastChange(hash, name string) (commit Commit, err error) {
	for hash != "" {
		if commit, err = c.Read(hash); err != nil {
			return commit, err
		}

		// Continue with the first parent that has the same content. If none has, this commit changed it.
		hash = ""
		for _, parent := range commit.Parents {
			same, err := c.Same(commit.Hash, parent, name)
			if err != nil {
				return commit, err
			}
			if same {
				hash = parent
				break
			}
		}
	}
	return commit, nil
}
