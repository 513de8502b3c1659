package bench

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/loadgen"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Field numbers of wire.proto for the hot path, which decodes batches by hand and needs
// only the seq and the text of each message.
const (
	fieldBatch    = 16
	fieldMessages = 15
	fieldSeq      = 1
	fieldText     = 6
)

// A member speaks Barrage's protocol for one user of one room. It implements loadgen.Protocol.
type member struct {
	run       *run
	number    int
	room      string
	track     *ledger.Track
	websocket bool
	resumes   bool // the current connection has joined with a position
}

// addMember adds the member with this number. Members are assigned to the rooms in turn.
func (r *run) addMember(number int) {
	room := number % r.opt.Rooms
	server := number
	if r.opt.Scatter {
		// Consecutive members of one room go to consecutive edges.
		server = room + number/r.opt.Rooms
	}
	target := r.opt.servers[server%len(r.opt.servers)]

	m := &member{run: r, number: number, room: r.roomName(room), track: r.Ledger.Member(room), websocket: loadgen.IsWebSocket(target)}
	r.AddMember(target, m.track, m)
}

// Hello implements loadgen.Protocol.
func (m *member) Hello() ([]byte, error) {
	token, err := m.run.tokens.Issue(fmt.Sprintf("bench-m%d", m.number))
	if err != nil {
		return nil, err
	}

	join := &wire.Join{Room: m.room}
	epoch, seq := m.track.Position()
	m.resumes = epoch != ""
	if m.resumes {
		join.Epoch = epoch
		join.Since = &seq
	}
	return m.frames(
		&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token, Client: "barrage-bench/1"}}},
		&wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Join{Join: join}},
	), nil
}

// frames encodes client frames for this connection's transport and encoding.
func (m *member) frames(frames ...*wire.ClientFrame) (out []byte) {
	enc := m.run.opt.encoding
	for _, f := range frames {
		switch frame := protocol.AppendClient(nil, enc, f); {
		case enc == protocol.JSON:
			out = lean.AppendFrame(out, lean.OpText, frame)
		case m.websocket:
			out = lean.AppendFrame(out, lean.OpBinary, frame)
		default:
			out = append(out, frame...)
		}
	}
	return out
}

// Decode implements loadgen.Protocol.
func (m *member) Decode(s *loadgen.Session, data []byte) ([]byte, error) {
	if m.run.opt.encoding == protocol.JSON {
		return nil, m.decodeLines(s, data)
	}

	for len(data) > 0 {
		frame, rest, err := protocol.NextFrame(data, protocol.MaxServerFrame)
		if err != nil || frame == nil {
			return data, err
		}
		data = rest

		num, typ, n := protowire.ConsumeTag(frame)
		if num == fieldBatch && typ == protowire.BytesType {
			err = decodeBatch(s, frame[n:])
		} else {
			err = m.control(s, frame)
		}
		if err != nil {
			return data, err
		}
	}
	return nil, nil
}

var errBatch = errors.New("a batch is not valid protobuf")

// decodeBatch decodes a batch by hand, because the generator spends most of its time here.
func decodeBatch(s *loadgen.Session, field []byte) error {
	batch, n := protowire.ConsumeBytes(field)
	if n < 0 {
		return errBatch
	}

	for len(batch) > 0 {
		num, typ, n := protowire.ConsumeTag(batch)
		if n < 0 {
			return errBatch
		}
		batch = batch[n:]

		if num != fieldMessages || typ != protowire.BytesType {
			n = protowire.ConsumeFieldValue(num, typ, batch)
			if n < 0 {
				return errBatch
			}
			batch = batch[n:]
			continue
		}

		message, n := protowire.ConsumeBytes(batch)
		if n < 0 {
			return errBatch
		}
		batch = batch[n:]
		if err := decodeMessage(s, message); err != nil {
			return err
		}
	}
	return nil
}

func decodeMessage(s *loadgen.Session, m []byte) error {
	var seq uint64
	var text []byte
	for len(m) > 0 {
		num, typ, n := protowire.ConsumeTag(m)
		if n < 0 {
			return errBatch
		}
		m = m[n:]
		n = protowire.ConsumeFieldValue(num, typ, m)
		if n < 0 {
			return errBatch
		}

		switch num {
		case fieldSeq:
			seq, _ = protowire.ConsumeVarint(m)
		case fieldText:
			text, _ = protowire.ConsumeBytes(m)
		default: // other fields are not needed
		}
		m = m[n:]
	}

	s.Batch = append(s.Batch, ledger.DeliveryOf(seq, text))
	return nil
}

// control handles all frames except batches.
func (m *member) control(s *loadgen.Session, frame []byte) error {
	f, err := protocol.DecodeServer(m.run.opt.encoding, frame)
	if err != nil {
		return fmt.Errorf("decode frame: %w", err)
	}

	switch body := f.Body.(type) {
	case *wire.ServerFrame_Error:
		return fmt.Errorf("refused: %s: %s", body.Error.GetName(), body.Error.GetMessage())
	case *wire.ServerFrame_Close:
		return fmt.Errorf("closed by the server: %d %s: %s", body.Close.GetCode(), body.Close.GetName(), body.Close.GetMessage())
	case *wire.ServerFrame_Joined:
		m.onJoined(s, body.Joined)
	case *wire.ServerFrame_Gap:
		m.track.Gap(body.Gap.GetLast())
	case *wire.ServerFrame_Heartbeat:
		return s.Write(m.frames(&wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}}))
	}
	return nil
}

func (m *member) onJoined(s *loadgen.Session, j *wire.Joined) {
	defer s.Joined(j.GetHead())

	if !m.resumes {
		m.track.Begin(j.GetEpoch(), j.GetHead())
		return
	}

	if g := j.GetGap(); g != nil || !j.GetRecovered() {
		m.track.Gap(g.GetLast())
	}
	for _, message := range j.GetMessages() {
		s.Batch = append(s.Batch, ledger.DeliveryOf(message.GetSeq(), []byte(message.GetText())))
	}
}
