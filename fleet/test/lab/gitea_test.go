//go:build linux

package main

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/gitserver"
)

// fleetRepository is private.
const fleetRepository = "fleet"

// gitea calls the API of the fleet's repository.
func (f *fleet) gitea(method, path string, request, response any) error {
	return f.located().git().Call(f.t.Context(), method, gitserver.Path(fleetRepository)+path, request, response)
}

func (f *fleet) mustGitea(method, path string, request, response any) {
	f.t.Helper()
	if err := f.gitea(method, path, request, response); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) gitToken(user string) string {
	f.t.Helper()
	token, err := f.located().git().Token(user)
	if err != nil {
		f.t.Fatal(err)
	}
	return token
}

// protectsBranches sets the rules of the controller's guide. Flux writes new images to main with the controller's account.
func (f *fleet) protectsBranches() {
	for branch, users := range map[string][]string{"main": {gitserver.Controller}, "rendered": {gitserver.Controller, gitserver.Person}} {
		rule := gitserver.Object{"rule_name": branch, "enable_push": true, "enable_push_whitelist": true, "push_whitelist_usernames": users}
		f.mustGitea(http.MethodPost, "/branch_protections", rule, nil)
	}
}

// squashes opens a pull request, and merges it as one unsigned commit, which it returns.
func (f *fleet) squashes(branch string) (commit string) {
	f.t.Helper()
	var pull struct {
		Number int
		Commit string `json:"merge_commit_sha"`
	}
	f.mustGitea(http.MethodPost, "/pulls", gitserver.Object{"head": branch, "base": "main", "title": "a change"}, &pull)
	path := fmt.Sprint("/pulls/", pull.Number)

	// Gitea refuses until it has checked for conflicts.
	f.wait("Gitea merges "+branch, func() bool {
		f.sleep(time.Second)
		err := f.gitea(http.MethodPost, path+"/merge", gitserver.Object{"Do": "squash", "delete_branch_after_merge": true}, nil)
		if err != nil {
			f.t.Log(err)
		}
		return err == nil
	})

	f.mustGitea(http.MethodGet, path, nil, &pull)
	return pull.Commit
}

// hooks makes Gitea notify every cluster of a push, as the guide describes. It replaces earlier hooks.
func (f *fleet) hooks() {
	f.t.Helper()
	var earlier []struct{ ID int }
	f.mustGitea(http.MethodGet, "/hooks", nil, &earlier)
	for _, hook := range earlier {
		f.mustGitea(http.MethodDelete, fmt.Sprint("/hooks/", hook.ID), nil, nil)
	}

	for _, r := range f.regions() {
		config := gitserver.Object{"url": f.receiver(r), "content_type": "json"}
		f.mustGitea(http.MethodPost, "/hooks", gitserver.Object{"type": "gitea", "active": true, "events": []string{"push"}, "config": config}, nil)
	}
}

// receiver returns the URL of the webhook of a region's Flux.
func (f *fleet) receiver(region string) string {
	f.t.Helper()
	fetch := strings.Replace(f.command("kubectl --context eu-1 -n flux-system get receiver"), "eu-1", region+"-1", 1)
	if region == shared {
		fetch = strings.Replace(fetch, "fleet", "barrage", 1)
	}

	path := f.sh(fetch)
	ip := f.kubectl(region, "", "-n", "flux-system", "get", "pod", "-l", "app=notification-controller", "-o", "jsonpath={.items[0].status.podIP}")
	return "http://" + ip + ":9292" + path
}
