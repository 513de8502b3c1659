package session

import (
	"fmt"
	"strings"
)

// A resume is the content of connected.resume, which a client brings to its next connection:
// SESSION.EDGE.MOVES.MOVED/USER. Edges of earlier releases write only SESSION/USER.
// Nothing in it is signed. A client that forges a move gains nothing, because it may ignore
// requests to move anyway.
type resume struct {
	session string
	edge    uint32 // a part of the edge's incarnation
	moves   uint8  // as in rebalance.Mark
	moved   int64  // when the client last moved, in seconds of control's time
	user    string // only if guests are allowed
}

const resumeNumbers = "%x.%x.%x"

// parseResume parses a text such as "9f2c41d07be3a65810.5e1a77c3.1.6b36ec80/ann". The numbers are hexadecimal.
func parseResume(text string) (r resume) {
	text, r.user, _ = strings.Cut(text, "/")
	r.session, text, _ = strings.Cut(text, ".")
	if text != "" {
		_, _ = fmt.Sscanf(text, resumeNumbers, &r.edge, &r.moves, &r.moved) // what cannot be read stays 0
	}
	return r
}

func (r resume) String() string {
	text := r.session + "." + fmt.Sprintf(resumeNumbers, r.edge, r.moves, r.moved)
	if r.user != "" {
		text += "/" + r.user
	}
	return text
}
