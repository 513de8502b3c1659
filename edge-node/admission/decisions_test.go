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
		d.remember(Question{User: strconv.Itoa(i)}, "", until)
	}
	eve := Question{User: "eve", Room: "vip"}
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
