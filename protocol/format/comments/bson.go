package comments

import (
	"bytes"
	"encoding/binary"

	"go.mongodb.org/mongo-driver/v2/bson"
)

const (
	// A BSON document begins with its length. In a dump, its first element is the ObjectId _id.
	bsonLengthLen = 4
	bsonID        = "\x07_id\x00"
	// archiveMagic begins a file from mongodump --archive.
	archiveMagic = "\x6d\xe2\x99\x81"
)

// bsonFormat reads the file that mongodump writes for the collection of DPlayer's server: one document after the other.
type bsonFormat struct {
	insideDocument bool // the last piece ended before the end of its document
	isContinuation bool // the last piece was the continuation of a damaged document, which is counted already
	lookahead      int  // bytes after the last piece that its damaged document has claimed
}

func isBSON(data []byte) bool {
	return len(data) > bsonLengthLen && begins(data[bsonLengthLen:], bsonID)
}

func (f *bsonFormat) complete() bool { return !f.insideDocument }

// split follows a document's length if the document is valid. Otherwise it looks for the next _id.
// It returns the length of the next piece, or 0 if it needs more data.
func (f *bsonFormat) split(data []byte, final bool) int {
	f.isContinuation = f.insideDocument
	f.lookahead = 0
	if len(data) > bsonLengthLen {
		n := int64(binary.LittleEndian.Uint32(data))
		if n > int64(len(data)) && n <= MaxEntry && !final {
			return 0
		}
		if n <= int64(len(data)) && bsonAsJSON(data[:n]) != nil {
			f.insideDocument = false
			f.isContinuation = false
			return int(n)
		}

		// The search begins one byte after the place of this document's _id. The next document begins bsonLengthLen
		// bytes before its own _id, which is at the offset next+1 in data.
		if next := bytes.Index(data[bsonLengthLen+1:], []byte(bsonID)); next >= 0 {
			f.insideDocument = false
			if n <= int64(len(data)) {
				f.lookahead = max(int(n)-next-1, 0)
			}
			return next + 1
		}
	}

	if !final {
		return 0
	}
	f.insideDocument = true
	return len(data)
}

// read decodes a piece. The second result says whether it counts as an entry; a damaged document counts only once.
func (f *bsonFormat) read(piece []byte) (entry, bool) {
	if e, ok := decodeDocument(bsonAsJSON(piece)); ok {
		return e, true
	}
	return entry{skip: malformed, lookahead: f.lookahead}, !f.isContinuation
}

// bsonAsJSON returns a document as mongoexport would write it, or nil if it is damaged.
func bsonAsJSON(document []byte) []byte {
	if len(document) <= bsonLengthLen {
		return nil
	}
	defer func() { _ = recover() }()          // package bson panics on some invalid lengths
	if bson.Raw(document).Validate() != nil { // the encoder would spell out all of it in its error
		return nil
	}

	const canonical, escapeHTML = false, false
	text, err := bson.MarshalExtJSON(bson.Raw(document), canonical, escapeHTML)
	if err != nil {
		return nil
	}
	return text
}
