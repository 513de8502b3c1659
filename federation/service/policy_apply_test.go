package service

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// policyStore stores policies with a compare-and-swap, as control does.
type policyStore struct {
	rpc.OperatorClient
	patterns []string
	version  uint64
	rival    string // a pattern that someone else adds just before the next write
}

func (s *policyStore) GetPolicies(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.Policies, error) {
	table := &rpc.Policies{Version: s.version}
	for _, pattern := range s.patterns {
		table.Policies = append(table.Policies, &rpc.Policy{Pattern: pattern})
	}
	return table, nil
}

func (s *policyStore) SetPolicies(_ context.Context, put *rpc.PutPolicies, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	if s.rival != "" {
		s.patterns = append(s.patterns, s.rival)
		s.version++
		s.rival = ""
	}
	if put.GetExpect() != s.version {
		return &rpc.ControlResult{Code: uint32(protocol.EpochChanged)}, nil
	}

	s.patterns = nil
	for _, policy := range put.GetPolicies() {
		s.patterns = append(s.patterns, policy.GetPattern())
	}
	s.version++
	return &rpc.ControlResult{Version: s.version, Plan: &rpc.PolicyPlan{Impact: &rpc.PolicyImpact{}}}, nil
}

func TestApplyPolicies(t *testing.T) {
	for name, c := range map[string]struct {
		table, rival, want string
		warns              bool
	}{
		"keeps others":           {table: "video:*", want: "video:* live:*"},
		"replaces in place":      {table: "a live:* b", want: "a live:* b"},
		"precedes a wider one":   {table: "video:* l* *", want: "video:* live:* l* *"},
		"was unreachable":        {table: "* live:*", want: "live:* *"},
		"follows a narrower one": {table: "live:1 *", want: "live:1 live:* *", warns: true},
		"partial overlap":        {table: "*:vip", want: "*:vip live:*", warns: true},
		"concurrent change":      {table: "a", rival: "b", want: "a b live:*"},
	} {
		t.Run(name, func(t *testing.T) {
			store := &policyStore{patterns: strings.Fields(c.table), rival: c.rival}

			result, err := ApplyPolicies(t.Context(), store, PolicyChange{Policies: []Policy{{Pattern: "live:*", UserRate: 3}}})
			if err != nil {
				t.Fatal(err)
			}

			if got := strings.Join(store.patterns, " "); got != c.want {
				t.Errorf("got the patterns %q, want %q", got, c.want)
			}
			if got := rpc.MatchPolicy(result.Table.GetPolicies(), "live:2").GetUserRate(); got != 3 {
				t.Errorf("got the user_rate %d, want 3", got)
			}
			if got := result.Plan.GetImpact().GetWarnings(); (len(got) > 0) != c.warns {
				t.Errorf("got the warnings %q, want some: %t", got, c.warns)
			}
		})
	}
}

func TestApplyPoliciesRejects(t *testing.T) {
	one := []Policy{{Pattern: "a"}}
	for name, c := range map[string]struct {
		change PolicyChange
		want   protocol.Code
	}{
		"no policy":         {PolicyChange{}, protocol.BadArgument},
		"repeated pattern":  {PolicyChange{Policies: []Policy{{Pattern: "a"}, {Pattern: "a"}}}, protocol.BadArgument},
		"overtaken version": {PolicyChange{Policies: one, Version: new(uint64(0))}, protocol.EpochChanged},
		"version not read":  {PolicyChange{Policies: one, Version: new(uint64(1))}, protocol.EpochChanged},
	} {
		_, err := ApplyPolicies(t.Context(), &policyStore{rival: "b"}, c.change)
		if !errors.Is(err, &protocol.Error{Code: c.want}) {
			t.Errorf("%s: got %v, want %s", name, err, c.want.Name())
		}
	}
}
