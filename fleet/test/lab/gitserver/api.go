//go:build linux

package gitserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// An Object is the body of a request.
type Object = map[string]any

// A StatusError is a refusal of the API.
type StatusError struct {
	Status  int
	Message string
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %s", e.Status, e.Message) }

// URL returns the URL of a repository in the lab.
func URL(repo string) string { return "http://" + plan.Git + "/" + Person + "/" + repo + ".git" }

// Path returns the path of a repository in the API.
func Path(repo string) string { return "/repos/" + Person + "/" + repo }

// Create makes an empty repository with the branch main, unless it exists. Both accounts may push to it.
func (s Server) Create(ctx context.Context, repo string, private bool) error {
	err := s.Call(ctx, http.MethodPost, "/user/repos", Object{"name": repo, "private": private, "default_branch": "main"}, nil)
	refusal, isRefusal := errors.AsType[*StatusError](err)
	exists := isRefusal && refusal.Status == http.StatusConflict
	if err != nil && !exists {
		return err
	}

	return s.Call(ctx, http.MethodPut, Path(repo)+"/collaborators/"+Controller, Object{"permission": "write"}, nil)
}

// Call calls Gitea's API as Person. The request and the response may be nil.
func (s Server) Call(ctx context.Context, method, path string, request, response any) error {
	token, err := s.Token(Person)
	if err != nil {
		return err
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}

	req, err := http.NewRequestWithContext(ctx, method, "http://"+plan.Git+"/api/v1"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "token "+token)
	req.Header.Set("Content-Type", "application/json")

	resp, err := s.Client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusBadRequest:
		return fmt.Errorf("%s %s: %w", method, path, &StatusError{resp.StatusCode, string(text)})
	case response == nil:
		return nil
	}
	return json.Unmarshal(text, response)
}
