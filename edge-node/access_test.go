package edgenode

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestBanAlsoEndsTheModerationFeed(t *testing.T) {
	t.Parallel()
	feed := protocol.FeedRoom("lobby")

	// An edge that does not follow the room has to ask core.
	for name, joined := range map[string][]string{"in the room": {"lobby", feed}, "only in the feed": {feed}} {
		t.Run(name, func(t *testing.T) {
			core := moderated(t)
			mia := enter(t, startEdge(t, core), "tcp", "mia")
			for _, room := range joined {
				mia.join(room)
			}

			core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, User: "mia", Reason: "abuse", Rank: uint32(rpc.Rank_OPERATOR)})

			expelled(t, mia, feed)
			refused(t, mia.call(joining(feed)), protocol.Banned)
		})
	}
}

func TestOperatorBansFromTheModerationFeedAlone(t *testing.T) {
	t.Parallel()
	core := moderated(t)
	feed := protocol.FeedRoom("lobby")
	mia := enter(t, startEdge(t, core), "tcp", "mia")
	mia.join(feed)

	core.Moderate(&rpc.Moderate{Room: feed, Action: protocol.Ban, User: "mia", Reason: "abuse", Rank: uint32(rpc.Rank_OPERATOR)})

	expelled(t, mia, feed)
}

func TestEdgeNeedsItsOwnCertificate(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}

	for _, tc := range []struct {
		role     pki.Role
		name     string
		accepted bool
	}{
		{pki.Edge, "eu", true},
		{pki.Edge, "us", false},
		{pki.Operator, "eu", false},
	} {
		certificate, err := ca.Issue(tc.role, tc.name, nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		credentials, err := certificate.Credentials()
		if err != nil {
			t.Fatal(err)
		}

		if _, err := (Config{Name: "eu"}).loadCredentials(Options{Credentials: credentials}); (err == nil) != tc.accepted {
			t.Errorf("%+v: got the error %v", tc, err)
		}
	}
}

// Core sees no tokens, so only the edge knows this rank.
func TestModeratorCannotBanAnOwnerByToken(t *testing.T) {
	t.Parallel()
	api, sign := startAPI(t, startCore(t))
	joinAs := func(name, role string) *peer {
		client := dial(t, api.edge, "tcp")
		client.call(connect(sign(name, time.Hour, token.Grant{Pattern: "*", Role: role})))
		client.join("lobby")
		return client
	}
	joinAs("olga", protocol.RoleOwner)
	mia := joinAs("mia", protocol.RoleModerator)

	refused(t, mia.call(moderate(protocol.Ban, user("olga"))), protocol.Forbidden)
}
