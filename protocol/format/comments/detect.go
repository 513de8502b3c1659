package comments

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
)

var (
	errFormat = errors.New(`unsupported format: the file is neither Bilibili's XML, DPlayer's JSON, a dump of DPlayer's server, ` +
		`nor JSON Lines with at_ms and text in each line`)
	errArchive = errors.New("unsupported format: the file is from mongodump --archive; run mongodump without that flag, and import dans.bson")
	errRows    = errors.New("unsupported format: the file's rows are not DPlayer's [time, type, color, author, text]; " +
		"convert it to JSON Lines with at_ms and text in each line")
)

// foreignFormats are recognised only to name them in the error. Their patterns cannot match inside a JSON string,
// where quotes and line breaks are escaped.
var foreignFormats = []struct {
	mark *regexp.Regexp
	name string
}{
	{regexp.MustCompile(`"replayChatItemAction"\s*:`), "YouTube's chat from yt-dlp"},
	{regexp.MustCompile(`"content_offset_seconds"\s*:`), "Twitch's chat"},
	{regexp.MustCompile(`"vposMs"\s*:`), "niconico's JSON"},
	{regexp.MustCompile(` vpos="-?\d`), "niconico's XML"},
	{regexp.MustCompile(`(?m)^\[Script Info]`), "ASS subtitles"},
}

var (
	// positionName matches the name of the member that JSON Lines must have.
	positionName = regexp.MustCompile(positionMember + `\s*:`)
	// dplayerResponse matches a response up to the first character in its list.
	dplayerResponse = regexp.MustCompile(`^\s*\{[^\[{]*"(?:data|danmaku|danmuku)"\s*:\s*\[\s*[\[\]{]`)
	// dplayerList matches such a list without the response around it.
	dplayerList = regexp.MustCompile(`^\s*\[\s*[\[\]{]`)
)

// detect chooses the format of a text by its beginning.
func detect(sample []byte) (format, error) {
	has := func(text string) bool { return bytes.Contains(sample, []byte(text)) }
	var firstBracket byte
	if at := bytes.IndexAny(sample, "<{["); at >= 0 {
		firstBracket = sample[at]
	}
	switch {
	case len(bytes.TrimSpace(sample)) == 0, firstBracket == '{' && positionName.Match(sample):
		return &linesFormat{}, nil
	case firstBracket == '<' && has(beginElement):
		return &xmlFormat{}, nil
	}

	if err := checkResponse(sample); err != nil {
		return nil, err
	}
	for _, f := range foreignFormats {
		if f.mark.Match(sample) {
			return nil, fmt.Errorf("unsupported format: the file has %s; convert it to JSON Lines with at_ms and text in each line", f.name)
		}
	}

	// DPlayer's entries are arrays or objects. The match includes the first character inside their list.
	header := dplayerResponse.Find(sample)
	isResponse := header != nil
	if !isResponse {
		header = dplayerList.Find(sample)
	}
	switch {
	case firstBracket == '<':
		return &xmlFormat{}, nil
	case header != nil && header[len(header)-1] != '{':
		// The entries are arrays, such as [12.5,0,16777215,"ann","hello"], or the list is empty.
		if hasForeignRows(sample[len(header)-1:]) {
			return nil, errRows
		}
		return &dplayerFormat{headerBytes: len(header) - 1, list: true, rows: true}, nil
	case has(`"time"`) && has(`"text"`) && (has(`"player"`) || has(`"author"`) && has(`"type"`)):
		// The entries are objects. In a database dump, their field "player" has the id of the video.
		return &dplayerFormat{headerBytes: max(len(header)-1, 0), list: header != nil, dump: !isResponse && has(`"player"`)}, nil
	case firstBracket == '{':
		return &linesFormat{}, nil
	}
	return nil, errFormat
}

// rowTypes are the names that the second field of a row has in DPlayer's servers and their clones.
var rowTypes = []mongoValue{"", "right", "left", "scroll", "top", "bottom"}

// hasForeignRows reports whether the sample has whole rows, and none has a type in its second field. Rows have no
// names, so nothing else shows that their fields are in DPlayer's order.
func hasForeignRows(sample []byte) bool {
	rows := json.NewDecoder(bytes.NewReader(append([]byte("["), sample...)))
	_, _ = rows.Token() // the bracket that was just added

	sawRow := false
	for rows.More() {
		var row []mongoValue
		if rows.Decode(&row) != nil {
			break // the sample may end inside a row
		}
		if len(row) < 2 {
			continue
		}

		n, isNumber := parseNumber(string(row[1]))
		if isNumber && n >= 0 && n <= 9 || slices.Contains(rowTypes, row[1]) {
			return false
		}
		sawRow = true
	}
	return sawRow
}
