package comments

import (
	"hash/maphash"
	"strings"

	"github.com/barrage-im/barrage/protocol"
)

// A track identifies a comment by position, user and id. Some converters give all comments the same id, so different
// texts can share all three. The first text keeps the id, because release 0.3.0 stored it that way. The others get a
// variant of the id, which ends with a hash of the text. This form must never change.
func (c *Comment) variantSuffix() string { return ":" + digest(c.Text)[:10] }

// BaseID returns the id without the hash that VariantID adds.
func (c *Comment) BaseID() string {
	if strings.LastIndexByte(c.ID, ':') < 1 {
		return c.ID
	}
	return strings.TrimSuffix(c.ID, c.variantSuffix())
}

// VariantID returns the id that a comment gets if another text has the same position, user and id.
func (c *Comment) VariantID() string {
	base, suffix := c.BaseID(), c.variantSuffix()
	if len(base)+len(suffix) > protocol.MaxCommentID {
		base = digest(base)
	}
	return base + suffix
}

// An IDSet assigns ids to the comments of one source. It keeps two hashes for each comment that has an id of its own.
// The zero value is ready to use.
type IDSet struct {
	seed      maphash.Seed
	firstText map[uint64]uint64 // by position, user and id
}

// Assign gives a comment an id that no earlier one with another text has at its position and with its user.
func (s *IDSet) Assign(c *Comment) {
	sourceID := c.ID
	c.Identify()
	if c.ID != sourceID {
		return // the id follows from the text
	}

	if s.firstText == nil {
		s.seed = maphash.MakeSeed()
		s.firstText = map[uint64]uint64{}
	}
	key := maphash.Comparable(s.seed, Comment{AtMS: c.AtMS, User: c.User, ID: c.ID})
	textHash := maphash.String(s.seed, c.Text)
	if first, ok := s.firstText[key]; !ok {
		s.firstText[key] = textHash
	} else if first != textHash {
		c.ID = c.VariantID()
	}
}
