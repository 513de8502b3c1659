package admission

import (
	"strconv"
	"testing"
	"time"
)

func TestDecisionsEndAndAreBounded(t *testing.T) {
	var d decisions
	until := time.Now().Add(time.Hour)
	for i := range maxDecisions + 10 {
		d.remember(Query{User: strconv.Itoa(i)}, "", until)
	}
	eve := Query{User: "eve", Room: "vip"}
	d.remember(eve, "no ticket", until)
	if len(d.latest) > maxDecisions {
		t.Errorf("%d decisions", len(d.latest))
	}
	if refusal, known := d.find(eve, until.Add(-1)); !known || refusal.Message != "no ticket" {
		t.Errorf("before its end: %v, %v", refusal, known)
	}
	if _, known := d.find(eve, until); known {
		t.Error("known after its end")
	}
}

func TestDecisionIsScopedToRoleAndTags(t *testing.T) {
	var d decisions
	now := time.Now()
	paid := Query{User: "eve", Room: "vip", Role: "member", Tags: []string{"ticket"}}
	d.remember(paid, "", now.Add(time.Minute))
	if _, known := d.find(paid, now); !known {
		t.Error("the same question is not known")
	}
	d.await(paid)
	for _, other := range []Query{
		{User: "eve", Room: "vip", Role: "member"},
		{User: "eve", Room: "vip", Role: "moderator", Tags: paid.Tags},
	} {
		if _, known := d.find(other, now); known {
			t.Errorf("%+v is admitted without a question", other)
		}
		if _, first := d.await(other); !first {
			t.Errorf("%+v shares the request of another token", other)
		}
	}
}
