package rest

import (
	"net/http"
	"strconv"
	"strings"
)

// TakesGzip reports whether the client accepts gzip. It reads the forms of Accept-Encoding that browsers and proxies
// send: a list of names, where q=0 means not accepted.
func TakesGzip(r *http.Request) bool {
	for one := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		name, quality, _ := strings.Cut(strings.TrimSpace(one), ";")
		if strings.EqualFold(strings.TrimSpace(name), "gzip") {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(quality), "q="), 64)
			return err != nil || q > 0
		}
	}
	return false
}
