package service

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDrillVerdictIsTheWorstReported(t *testing.T) {
	for _, c := range []struct {
		reported []string
		age      time.Duration
		want     string
	}{
		{nil, time.Second, VerdictPending},
		{nil, time.Hour, VerdictUnknown},
		{[]string{VerdictRecovered}, time.Hour, VerdictRecovered},
		{[]string{VerdictRecovered, VerdictPassed}, 0, VerdictPassed},
		{[]string{VerdictPassed, VerdictUnknown}, 0, VerdictPassed},
		{[]string{VerdictFailed, VerdictRecovered}, 0, VerdictFailed},
		{[]string{VerdictNotRecovered, VerdictPassed}, 0, VerdictNotRecovered},
	} {
		stored := &rpc.DrillRecord{Drill: &rpc.Drill{ForMs: 5000}}
		for _, v := range c.reported {
			stored.Reports = append(stored.Reports, &rpc.DrillReport{Verdict: v})
		}
		if got := ofDrillRecord(stored, time.UnixMilli(0).Add(c.age)).Verdict; got != c.want {
			t.Errorf("%v after %v: %s, want %s", c.reported, c.age, got, c.want)
		}
	}
}

type reportSink struct {
	rpc.OperatorClient
	encoded []byte
}

func (s *reportSink) ReportDrill(_ context.Context, r *rpc.DrillReport, _ ...grpc.CallOption) (_ *rpc.ControlResult, err error) {
	s.encoded, err = proto.Marshal(r)
	return &rpc.ControlResult{}, err
}

func TestLongDrillReportIsShortened(t *testing.T) {
	text, core := strings.Repeat("弾", 500), &reportSink{}
	err := ReportDrill(t.Context(), core, &rpc.DrillReport{
		Findings: slices.Repeat([]string{text}, 100), Events: slices.Repeat([]*rpc.DrillEvent{{AtMs: 180_000, Text: text}}, 100),
	})
	if err != nil || len(core.encoded) > rpc.MaxDrillReport {
		t.Errorf("%d bytes, %v", len(core.encoded), err)
	}
}
