package api

import (
	"cmp"
	"net/http"

	"github.com/barrage-im/barrage/protocol"
)

// Refuse sends an error as the server API does, for routes on other ports. An empty hint means that of the server API.
func Refuse(w http.ResponseWriter, err *protocol.Error, hint string) {
	r := refusalOf(err)
	r.Hint = cmp.Or(hint, r.Hint)
	r.write(w)
}
