package rig

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// A Response is an HTTP response that has been read to its end.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Send makes an HTTP request. header has names and values in turn.
func Send(ctx context.Context, method, url, body string, header ...string) (Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return Response{res.StatusCode, res.Header, string(text)}, err
}

// Fetch gets a page. Any status but 200 is an error.
func Fetch(ctx context.Context, url string, header ...string) (string, error) {
	res, err := Send(ctx, http.MethodGet, url, "", header...)
	if err == nil && res.Status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", res.Status, strings.TrimSpace(res.Body))
	}
	return res.Body, err
}
