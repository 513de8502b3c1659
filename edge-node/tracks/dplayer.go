package tracks

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// dplayerModes lists the modes of comments. The index is the number that DPlayer calls "type".
var dplayerModes = []string{protocol.ModeScroll, protocol.ModeTop, protocol.ModeBottom}

// encodeDPlayer writes each comment as [seconds, type, color, author, text], with the color "#rrggbb" as a number.
// The text is escaped, because DPlayer puts it into innerHTML.
func encodeDPlayer(q query, page *rpc.TrackPage) []byte {
	list := make([][5]any, len(page.GetComments()))
	for i, m := range page.GetComments() {
		d := m.GetDanmaku()
		color, _ := strconv.ParseUint(cmp.Or(d.GetColor(), protocol.DefaultColor)[1:], 16, 24) // checked when it was published
		list[i] = [5]any{
			float64(d.GetAtMs()) / 1000, max(slices.Index(dplayerModes, d.GetMode()), 0), color, authorOf(q.room, m.GetSender()), html.EscapeString(oneLine.Replace(m.GetText())),
		}
	}
	return marshal(map[string]any{"code": 0, "data": list})
}

// A dplayerComment is what DPlayer sends. Its author is not read, because the token names the user.
type dplayerComment struct {
	Token string
	ID    dplayerID
	Time  *float64 // seconds
	Text  string
	Color *int64
	Type  int
}

// A dplayerID is the option danmaku.id, which pages set to a string or a number.
type dplayerID string

// UnmarshalJSON implements json.Unmarshaler.
func (id *dplayerID) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*json.Number)(id)) == nil {
		return nil
	}
	return json.Unmarshal(data, (*string)(id))
}

func noID() *protocol.Error {
	return protocol.Errorf(protocol.BadArgument, "id is missing; set DPlayer's danmaku.id to the name of the track")
}

// sendDPlayer publishes a comment as the user of the token.
func (s *Server) sendDPlayer(w http.ResponseWriter, r *http.Request) *protocol.Error {
	c, err := readDPlayerComment(w, r)
	if err != nil {
		return err
	}
	danmaku, err := c.danmaku()
	if err != nil {
		return err
	}

	if _, err := s.o.Rooms.Track(string(c.ID)); err != nil {
		return err
	}
	claims, err := s.authenticate(r, c.Token, "sending a comment needs a token; sign in first")
	if err != nil {
		return err
	}

	post := rooms.Post{Room: string(c.ID), Key: dplayerKey(c.Text, danmaku), Text: []byte(c.Text), Danmaku: danmaku}
	outcome := s.o.Rooms.Post(r.Context(), claims, []rooms.Post{post})[0]
	switch {
	case outcome.Err == nil:
		rest.WriteJSON(w, http.StatusOK, map[string]any{"code": 0, "data": map[string]uint64{"seq": outcome.Seq}})
	case outcome.Err.Code == protocol.Timeout:
		// The usual message asks for a retry with the same message key, which a viewer cannot choose here.
		return protocol.Errorf(protocol.Timeout, "the server did not answer in time; reload to see whether the comment was stored")
	}
	return outcome.Err
}

// dplayerKey derives a message key from a comment, because DPlayer sends none. So a repeated request is stored once.
func dplayerKey(text string, d *wire.Danmaku) []byte {
	hash := sha256.Sum256(fmt.Appendf(nil, "%d %s %s %s", d.GetAtMs(), d.GetMode(), d.GetColor(), text))
	return fmt.Appendf(nil, "dplayer-%x", hash[:16])
}

func readDPlayerComment(w http.ResponseWriter, r *http.Request) (c dplayerComment, _ *protocol.Error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return c, protocol.Errorf(protocol.TooLarge, "the request has more than %d bytes; a comment may have %d", maxBody, protocol.MaxComment)
	}
	if err != nil || json.Unmarshal(body, &c) != nil {
		return c, protocol.Errorf(protocol.Malformed, "send a JSON object with the strings token, id and text, and the numbers time, color and type")
	}
	if c.ID == "" {
		return c, noID()
	}
	return c, nil
}

func (c *dplayerComment) danmaku() (*wire.Danmaku, *protocol.Error) {
	switch end := protocol.MaxPosition.Seconds(); {
	case c.Time == nil || *c.Time < 0 || *c.Time > end:
		return nil, protocol.Errorf(protocol.BadArgument, "time must be the position in the video, from 0 to %.0f seconds", end)
	case c.Type < 0 || c.Type >= len(dplayerModes):
		return nil, protocol.Errorf(protocol.BadArgument, "type is %d; use 0 for scroll, 1 for top or 2 for bottom", c.Type)
	case c.Color != nil && (*c.Color < 0 || *c.Color > 0xffffff):
		return nil, protocol.Errorf(protocol.BadArgument, "color is %d; use 0 to %d", *c.Color, 0xffffff)
	}

	d := &wire.Danmaku{AtMs: uint32(math.Round(*c.Time * 1000)), Mode: dplayerModes[c.Type]}
	if c.Color != nil {
		d.Color = fmt.Sprintf("#%06x", *c.Color)
	}
	return d, nil
}

// noMarkup replaces angle brackets with similar characters. DPlayer shows notices through both innerHTML and
// innerText, so escaping would not work: innerText would display "&lt;" literally.
var noMarkup = strings.NewReplacer("<", "‹", ">", "›")

// refuseDPlayer responds with status 200, because otherwise DPlayer does not show the message.
func refuseDPlayer(w http.ResponseWriter, err *protocol.Error) {
	rest.WriteJSON(w, http.StatusOK, map[string]any{"code": 1, "name": err.Code.Name(), "msg": noMarkup.Replace(err.Message)})
}
