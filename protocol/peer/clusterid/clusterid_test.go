package clusterid

import (
	"errors"
	"testing"
)

func TestPinFollowsOnlyRenewalOfItsCluster(t *testing.T) {
	var pin Pin
	if pin.ID() != None {
		t.Errorf("a new pin names %q", pin.ID())
	}
	for _, step := range []struct {
		id          string
		renewedFrom []string
		refusal     error
		named       string
	}{
		{"a", nil, nil, "a"},
		{"a", nil, nil, "a"},
		{"b", nil, ErrOther, "a"},
		{"", nil, ErrOther, "a"},
		{"c", []string{"b"}, ErrOther, "a"},
		{"d", []string{"a", "x"}, nil, "d"},
		{"a", nil, ErrOther, "d"},
	} {
		err := pin.Accept(step.id, step.renewedFrom)
		sent, _ := naming{&pin}.GetRequestMetadata(t.Context())
		if !errors.Is(err, step.refusal) || sent[Key] != step.named {
			t.Errorf("%+v: got %v, and calls name %q", step, err, sent[Key])
		}
	}
}
