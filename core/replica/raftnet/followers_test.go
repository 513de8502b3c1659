package raftnet

import "testing"

func TestLateResponseDoesNotCountInANewTerm(t *testing.T) {
	var followers Followers
	followers.Update(2, "b", func(f *Follower) { f.Match = 10 })

	followers.Update(1, "b", func(f *Follower) { f.Match = 99 })

	if got := followers.Get(2, "b").Match; got != 10 {
		t.Errorf("the follower matches up to %d, want 10", got)
	}
}
