package protocol_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestSenderAttributesReachBothEncodingsAndAreNoPartOfTheBody(t *testing.T) {
	body := protocol.AppendBody(nil, "ada", "Ada", "", "hi", nil)
	for _, profile := range []*wire.Profile{
		nil, {Badges: []string{"sub/12"}}, {Color: "#aabbcc"}, {Badges: []string{"a", "b"}, Color: "#aabbcc", Avatar: "/ada.png"},
	} {
		encoded, _ := proto.Marshal(profile)
		attributes := protocol.AppendFacts(nil, true, encoded)
		if !protocol.ValidFacts(attributes) || protocol.ValidFacts(append(attributes[:len(attributes):len(attributes)], body...)) {
			t.Errorf("%v: sender attributes must be valid, and only without a body", profile)
		}
		record := protocol.AppendMarkedRecord(nil, 1, 2, protocol.RecordMark{Shadow: true}, append(attributes, body...))
		record, _ = protocol.AppendUnmarked(nil, record)
		want := &wire.Message{Seq: 1, TimeMs: 2, Sender: "ada", Name: "Ada", Text: "hi", BackEnd: true, Profile: profile}

		_, message, _, _ := protocol.NextRecord(record)
		binary, text := &wire.Message{}, &wire.Message{}
		asJSON, _ := protocol.AppendRecordsJSON(nil, record)
		if proto.Unmarshal(message, binary) != nil || json.Unmarshal(asJSON, text) != nil || !proto.Equal(binary, want) || !proto.Equal(text, want) {
			t.Errorf("got %v and %s, want %v", binary, asJSON, want)
		}
		if got, _ := protocol.RecordBody(record); !bytes.Equal(got, body) {
			t.Errorf("%v: the body is %q, so a retry with another profile would be a conflict", profile, got)
		}
		if purged, _ := protocol.AppendPurged(nil, record); len(encoded) > 0 && bytes.Contains(purged, encoded) {
			t.Errorf("%v: the profile outlasts a purge", profile)
		}
	}
}

func TestProfilesAreChecked(t *testing.T) {
	for _, bad := range []*wire.Profile{
		{Badges: strings.Split("a b c d e f g h i", " ")},
		{Badges: []string{"<b>"}},
		{Badges: []string{""}},
		{Color: "red"},
		{Color: "#0g0000"},
		{Avatar: "javascript:alert"},
		{Avatar: "//other.example/a.png"},
		{Avatar: `/a.png"`},
		{Avatar: `/\other.example`},
		{Avatar: "/" + strings.Repeat("a", protocol.MaxAvatar)},
	} {
		if protocol.CheckProfile(bad) == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
	largest := &wire.Profile{Color: "#A0b1C2", Avatar: "https://example.com/" + strings.Repeat("a", protocol.MaxAvatar-20)}
	for range protocol.MaxBadges {
		largest.Badges = append(largest.Badges, strings.Repeat("b", protocol.MaxBadge))
	}
	if err := protocol.CheckProfile(largest); err != nil || proto.Size(largest) != protocol.MaxProfile {
		t.Errorf("the largest profile has %d bytes, want %d; error %v", proto.Size(largest), protocol.MaxProfile, err)
	}
}

func TestSamplesIncludePaidMessages(t *testing.T) {
	var records []byte
	for seq := range uint64(100) {
		records = protocol.AppendMarkedRecord(records, seq+1, 1, protocol.RecordMark{Reserved: seq+1 == 7}, protocol.AppendBody(nil, "ann", "", "", "hi", nil))
	}
	if s, err := protocol.SampleRecords(records, 5, 1<<20); err != nil || protocol.RecordSeq(s.Records) != 7 || s.Ordinary != 5 {
		t.Errorf("the sample begins at %d, and has %d ordinary messages; error %v", protocol.RecordSeq(s.Records), s.Ordinary, err)
	}
}
