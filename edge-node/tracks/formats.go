package tracks

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"net/http"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A format is one way to request a part of a track, and to write it.
type format struct {
	name        string // in metrics
	contentType string
	parameters  []string // the query parameters that it accepts
	max, step   uint32   // the defaults of the parameters max and step_ms
	encode      func(query, *rpc.TrackPage) []byte
	refuse      func(http.ResponseWriter, *protocol.Error)
}

const typeJSON = "application/json"

var (
	commentsJSON = &format{
		name: "comments", contentType: typeJSON, parameters: []string{"from_ms", "to_ms", "max"}, max: defaultMaxComments, encode: encodeComments, refuse: refuseJSON,
	}
	countsJSON = &format{
		name: "counts", contentType: typeJSON, parameters: []string{"from_ms", "to_ms", "step_ms"}, step: defaultStepMS, encode: encodeCounts, refuse: refuseJSON,
	}
	commentsXML = &format{
		name: "xml", contentType: "text/xml; charset=utf-8", parameters: commentsJSON.parameters, max: defaultMaxComments, encode: encodeXML, refuse: refuseJSON,
	}
	commentsDPlayer = &format{
		name: "dplayer", contentType: typeJSON, parameters: []string{"id", "max"}, max: defaultMaxComments, encode: encodeDPlayer, refuse: refuseDPlayer,
	}
)

// authorOf returns the hash that responses show in place of a user id. When a user is purged, a connected player
// computes the same hash to find that user's comments.
func authorOf(room, sender string) string {
	h := fnv.New32a()
	_, _ = h.Write([]byte(room + "\n" + sender)) // a hash returns no error
	return fmt.Sprintf("%08x", h.Sum32())
}

func encodeComments(q query, page *rpc.TrackPage) []byte {
	type comment struct {
		Seq    uint64 `json:"seq"`
		AtMS   uint32 `json:"at_ms"`
		Text   string `json:"text"`
		Author string `json:"author"`
		Mode   string `json:"mode,omitempty"`
		Color  string `json:"color,omitempty"`
		Size   uint32 `json:"size,omitempty"`
	}
	list := make([]comment, len(page.GetComments()))
	for i, m := range page.GetComments() {
		d := m.GetDanmaku()
		list[i] = comment{m.GetSeq(), d.GetAtMs(), m.GetText(), authorOf(q.room, m.GetSender()), d.GetMode(), d.GetColor(), d.GetSize()}
	}
	epoch := ""
	if page.GetEpoch() != 0 {
		epoch = protocol.FormatEpoch(page.GetEpoch())
	}
	return marshal(struct {
		Room     string    `json:"room"`
		Epoch    string    `json:"epoch"`
		Head     uint64    `json:"head"`
		FromMS   uint32    `json:"from_ms"`
		ToMS     uint32    `json:"to_ms"`
		Total    uint32    `json:"total"`
		Comments []comment `json:"comments"`
		Removed  []uint64  `json:"removed,omitempty"`
	}{q.room, epoch, page.GetHead(), q.from, q.to, page.GetTotal(), list, page.GetRemoved()})
}

// replaceHead updates a result of encodeComments. Connected viewers read all messages after its head, so that must
// advance even if the comments stay the same.
func replaceHead(body []byte, old, head uint64) []byte {
	const member = `,"head":%d,`
	return bytes.Replace(body, fmt.Appendf(nil, member, old), fmt.Appendf(nil, member, head), 1)
}

func encodeCounts(q query, page *rpc.TrackPage) []byte {
	// Core limits the number of steps. The comments after the last step are in the total, but in none of the counts.
	beyond := page.GetTotal()
	for _, n := range page.GetCounts() {
		beyond -= n
	}
	return marshal(struct {
		Room   string   `json:"room"`
		FromMS uint32   `json:"from_ms"`
		StepMS uint32   `json:"step_ms"`
		Total  uint32   `json:"total"`
		Counts []uint32 `json:"counts"`
		Beyond uint32   `json:"beyond,omitempty"`
	}{q.room, q.from, q.step, page.GetTotal(), append([]uint32{}, page.GetCounts()...), beyond})
}

func encodeXML(q query, page *rpc.TrackPage) []byte {
	out := []byte(comments.XMLHeader)
	for _, m := range page.GetComments() {
		c := comments.Of(m)
		c.User = authorOf(q.room, m.GetSender())
		c.ID = strconv.FormatUint(m.GetSeq(), 10)
		c.Text = oneLine.Replace(c.Text)
		c.Color = artPlayerColor(c.Color)
		out = comments.AppendXML(out, c)
	}
	return append(out, comments.XMLFooter...)
}

// oneLine is for players that load comments without the SDK. A comment of many lines would cover the video.
var oneLine = strings.NewReplacer("\n", " ", "\v", " ", "\f", " ", "\r", " ", "\u0085", " ", "\u2028", " ", "\u2029", " ")

// artPlayerColor raises red to at least 0x10. ArtPlayer does not pad a color to six digits, so it misreads smaller ones.
func artPlayerColor(color string) string {
	if strings.HasPrefix(color, "#0") {
		return "#10" + color[3:]
	}
	return color
}

// marshal leaves & and < as they are, because no browser reads the response as a page.
func marshal(v any) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // it has only strings and finite numbers
	return out.Bytes()
}
