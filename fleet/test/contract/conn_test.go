package contract_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
)

// timeout bounds each step.
const timeout = 10 * time.Second

// A frame is a response or a push. An error has the name of its code.
type frame struct {
	id   float64
	name string
	body object
}

func (f frame) String() string { return fmt.Sprintf("%s %.900s", f.name, toJSON(f.body)) }

// A conn speaks the JSON protocol directly, because an SDK would validate and retry commands itself.
type conn struct {
	t      *testing.T
	raw    client.Conn
	lastID float64
	pushes []frame // that no step has matched yet
}

func newConn(t *testing.T, raw client.Conn) *conn {
	t.Cleanup(func() { _ = raw.Close() })
	return &conn{t: t, raw: raw}
}

func (c *conn) request(command string, body object) frame {
	defer c.closeOnTimeout().Stop()
	c.lastID++
	must(c.t, c.raw.WriteFrames([]byte(toJSON(object{"id": c.lastID, command: body})+"\n")))
	for {
		f, err := c.read()
		if err != nil {
			c.t.Fatalf("no response to %s: %v; unmatched pushes: %v", command, err, c.pushes)
		}
		if f.id == c.lastID {
			return f
		}
	}
}

// awaitPush consumes the first push that matches.
func (c *conn) awaitPush(matches func(frame) bool) error {
	defer c.closeOnTimeout().Stop()
	for {
		if i := slices.IndexFunc(c.pushes, matches); i >= 0 {
			c.pushes = slices.Delete(c.pushes, i, i+1)
			return nil
		}
		if _, err := c.read(); err != nil {
			return fmt.Errorf("got only %v: %w", c.pushes, err)
		}
	}
}

// checkNoPush is for test servers, which send all pushes before they respond to the next command.
func (c *conn) checkNoPush(matches func(frame) bool) error {
	c.request("ping", object{})
	if i := slices.IndexFunc(c.pushes, matches); i >= 0 {
		return fmt.Errorf("got %v", c.pushes[i])
	}
	return nil
}

func (c *conn) closeOnTimeout() *time.Timer {
	return time.AfterFunc(timeout, func() { _ = c.raw.Close() })
}

// read returns the next frame, and also queues it if it is a push. Servers batch differently, so a batch is queued as
// single messages.
func (c *conn) read() (f frame, err error) {
	raw, err := c.raw.ReadFrame()
	if err != nil {
		return f, err
	}
	var fields object
	must(c.t, json.Unmarshal(raw, &fields))
	f.id, _ = fields["id"].(float64)
	delete(fields, "id")
	for name, body := range fields {
		f.name, f.body = name, body.(object)
	}
	switch {
	case f.name == "error":
		f.name, _ = f.body["name"].(string)
	case f.name == "batch":
		messages, _ := f.body["messages"].([]any)
		for _, m := range messages {
			c.pushes = append(c.pushes, frame{name: "message", body: m.(object)})
		}
	case f.id == 0:
		c.pushes = append(c.pushes, f)
	}
	return f, nil
}
