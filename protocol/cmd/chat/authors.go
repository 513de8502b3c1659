package chat

import "sync"

// maxAuthors is how many messages' authors are remembered.
const maxAuthors = 1000

// authors remembers who wrote the latest messages. The screen shows display names, so a moderator may take one for a
// user id. The zero value is ready to use.
type authors struct {
	mu     sync.Mutex
	recent [maxAuthors]struct{ id, name string }
	next   int
}

func (a *authors) add(id, name string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.recent[a.next].id = id
	a.recent[a.next].name = name
	a.next = (a.next + 1) % maxAuthors
}

// idOfName returns the id of an author whose display name is word. It returns "" if there is none, or if word is an
// author's id.
func (a *authors) idOfName(word string) (id string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, author := range &a.recent {
		if author.id == word {
			return ""
		}
		if author.name == word && word != "" {
			id = author.id
		}
	}
	return id
}
