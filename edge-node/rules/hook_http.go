package rules

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An httpService is a moderation hook at a URL.
type httpService struct{ *backend.Client }

// A question is a CheckRequest as JSON. All fields are always there, because many
// languages complain about those that are missing.
type question struct {
	Room       string   `json:"room"`
	User       string   `json:"user"`
	Name       string   `json:"name"`
	Role       string   `json:"role"`
	Tags       []string `json:"tags"`
	BackEnd    bool     `json:"back_end"`
	ReplyTo    uint64   `json:"reply_to,omitempty"`
	Key        string   `json:"key"`
	Kind       string   `json:"kind"`
	Text       string   `json:"text"`
	Data       []byte   `json:"data"` // base64
	Verdict    string   `json:"verdict"`
	Region     string   `json:"region"`
	DeadlineMS uint32   `json:"deadline_ms"`
}

func (s *httpService) check(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
	var response struct {
		Verdict    string   `json:"verdict"`
		Text       string   `json:"text"`
		Reason     string   `json:"reason"`
		Categories []string `json:"categories"`
	}
	err := s.Post(ctx, question{
		Room: req.GetRoom(), User: req.GetUser(), Name: req.GetName(), Key: req.GetKey(), Kind: req.GetKind(), Text: req.GetText(),
		Data: append([]byte{}, req.GetData()...), // nil would become null
		Role: req.GetRole(), Tags: append([]string{}, req.GetTags()...), BackEnd: req.GetBackEnd(), ReplyTo: req.GetReplyTo(),
		Verdict: req.GetVerdict(), Region: req.GetRegion(), DeadlineMS: req.GetDeadlineMs(),
	}, &response)
	return &rpc.CheckResponse{Verdict: response.Verdict, Text: response.Text, Reason: response.Reason, Categories: response.Categories}, err
}
