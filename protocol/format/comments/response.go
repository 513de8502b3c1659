package comments

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// noError has the values with which a response's member "error" says that there is none.
var noError = []string{"null", "false", "0", `""`, `"0"`, "{}", "[]"}

// checkResponse refuses a JSON object that says that it is an error, such as {"code":-404,"data":[]}.
func checkResponse(sample []byte) error {
	members, complete := firstMembers(sample)

	var codeText scalar
	_ = json.Unmarshal(members["code"], &codeText) // without a code, it is taken for 0
	code, _ := parseNumber(string(codeText))

	// Clones of DPlayer's server have their own codes of success, so an unknown code is an error only without comments.
	// The first version of the server has 1 for success, and calls its list "danmaku".
	hasComments := !complete
	for _, name := range []string{"data", "danmaku", "danmuku"} {
		var list []json.RawMessage
		hasComments = hasComments || json.Unmarshal(members[name], &list) == nil && len(list) > 0
	}
	isSuccess := code == 0 || code == http.StatusOK || code == 1 && members["danmaku"] != nil

	switch {
	case code < 0, code >= http.StatusBadRequest, !isSuccess && !hasComments:
	case members["error"] != nil && !slices.Contains(noError, string(members["error"])):
	case string(members["success"]) == "false":
	default:
		return nil
	}
	return fmt.Errorf("the file is a server's error response: %#q; check the address and the video's id, and download it again", Excerpt(sample))
}

// firstMembers returns the members of the JSON object with which a sample begins. complete says whether these are all.
func firstMembers(sample []byte) (members map[string]json.RawMessage, complete bool) {
	d := json.NewDecoder(bytes.NewReader(sample))
	if open, _ := d.Token(); open != json.Delim('{') {
		return nil, false
	}

	members = map[string]json.RawMessage{}
	for d.More() {
		key, _ := d.Token()
		name, isName := key.(string)
		var value json.RawMessage
		if !isName || d.Decode(&value) != nil {
			return members, false
		}
		members[name] = value
	}

	_, err := d.Token()
	return members, err == nil
}
