package crowd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/fleet/bench/dialect"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

// SDKDriver is the script that runs viewers on the JavaScript SDK, relative to the repository.
const SDKDriver = "fleet/test/e2e/web/sdk-load.mjs"

// A Process is an audience in a child process: lean viewers beyond one process's limit on open files,
// or viewers on the JavaScript SDK. It reads a configuration and then commands, and reports its status,
// all as lines of JSON.
type Process struct {
	cmd     *exec.Cmd
	input   io.WriteCloser
	reading sync.WaitGroup
	status  atomic.Pointer[Status]
}

// A Command is for all viewers of a Process.
type Command struct {
	Say        bool `json:"say"`        // each publishes one line
	Disconnect int  `json:"disconnect"` // this many lose their connection
}

// A Status has the counts of a Process. Audience describes them.
type Status struct {
	Joined, Pages, Publishes, Stored int64
	Ended                            bool // the process has exited

	// Only lean viewers report these.
	Resumed, Retries, Filling, Unfilled, Skipped, Gaps int64
	Position                                           uint64 // the lowest of all viewers

	// Only the SDK's viewers report these.
	Filled   int64    // viewers whose list has at least half of the recent messages
	Requests []string // with SDKConfig.Trace, all frames that they have sent, and the responses to connect
}

// SDKConfig describes viewers on the JavaScript SDK.
type SDKConfig struct {
	Driver  string // the path of SDKDriver
	CAFile  string // verifies the server
	Room    string
	Viewers int
	Video   time.Time // they follow a video that is paused at this time
	Trace   bool
}

// StartSDK starts viewers on the JavaScript SDK in Node. The caller must close them.
func StartSDK(ctx context.Context, s Server, cfg SDKConfig) (*Process, error) {
	var members []map[string]string
	for range cfg.Viewers {
		user := newUser()
		signed, err := s.Token(user)
		if err != nil {
			return nil, err
		}
		members = append(members, map[string]string{"name": user, "room": cfg.Room, "token": signed})
	}

	cmd := exec.CommandContext(ctx, "node", "--no-warnings", cfg.Driver)
	cmd.Env = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+cfg.CAFile)
	endpoints := []string{"wss://" + s.Address + s.Dialect.Path}
	return start(cmd, map[string]any{"endpoints": endpoints, "members": members, "video": cfg.Video.UnixMilli(), "trace": cfg.Trace})
}

// LeanConfig describes the lean viewers of a Process. They use no TLS.
type LeanConfig struct {
	Address  string
	KeyFile  string // signs their tokens
	Room     string
	Viewers  int
	VideoLag time.Duration // they follow a video that is this far behind
}

// StartLean starts a command that calls ServeViewers. The caller must close the viewers.
func StartLean(cmd *exec.Cmd, cfg LeanConfig) (*Process, error) { return start(cmd, cfg) }

func start(cmd *exec.Cmd, config any) (*Process, error) {
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = proc.Child(syscall.SIGKILL)
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start viewers: %w", err)
	}

	p := &Process{cmd: cmd, input: input}
	p.status.Store(&Status{})
	p.reading.Go(func() { p.read(output) })
	if err := json.NewEncoder(input).Encode(config); err != nil {
		p.Close()
		return nil, fmt.Errorf("configure viewers: %w", err)
	}
	return p, nil
}

func (p *Process) read(output io.Reader) {
	for decoder := json.NewDecoder(output); ; {
		var status Status
		if decoder.Decode(&status) != nil {
			p.status.Store(&Status{Ended: true})
			return
		}
		p.status.Store(&status)
	}
}

// Status returns the last report.
func (p *Process) Status() Status { return *p.status.Load() }

// Tell sends a command, and does not wait for its effect.
func (p *Process) Tell(c Command) error { return json.NewEncoder(p.input).Encode(c) }

// Close ends the process, and waits for it.
func (p *Process) Close() {
	_ = p.cmd.Process.Kill() // it may have exited
	p.reading.Wait()
	_ = p.cmd.Wait() // it reports the kill
}

// ServeViewers is the other side of StartLean. It returns when the input ends.
func ServeViewers(ctx context.Context, input io.Reader, output io.Writer) error {
	decoder := json.NewDecoder(bufio.NewReader(input))
	var cfg LeanConfig
	if err := decoder.Decode(&cfg); err != nil {
		return fmt.Errorf("read the configuration of viewers: %w", err)
	}
	sign, err := memberTokens(cfg.KeyFile)
	if err != nil {
		return err
	}

	s := Server{Address: cfg.Address, Dialect: dialect.Barrage, Token: sign}
	ctx, cancel := context.WithCancel(ctx)
	a := Watch(ctx, s, View{Room: cfg.Room, Viewers: cfg.Viewers, Video: func() time.Time { return time.Now().Add(-cfg.VideoLag) }})
	defer a.Close()
	defer cancel()

	a.running.Go(func() {
		for encoder := json.NewEncoder(output); ledger.Wait(ctx, 250*time.Millisecond) == nil; {
			_ = encoder.Encode(a.status()) // if the parent has gone, the input ends too
		}
	})

	for {
		var c Command
		if err := decoder.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a command: %w", err)
		}
		a.obey(ctx, c)
	}
}

func (a *Audience) obey(ctx context.Context, c Command) {
	if c.Say {
		a.Say(ctx)
	}
	a.Disconnect(c.Disconnect)
}

func (a *Audience) status() Status {
	// A viewer plans a fill before it counts as joined, or moves on from a purge. So Filling is read last.
	s := Status{Joined: a.Joined.Load(), Position: a.viewers[0].position.Load()}
	for i := range a.viewers {
		s.Position = min(s.Position, a.viewers[i].position.Load())
	}
	s.Filling = a.Filling.Load()

	s.Pages = a.Pages.Load()
	s.Publishes = a.Publishes.Load()
	s.Stored = a.Stored.Load()
	s.Resumed = a.Resumed.Load()
	s.Retries = a.Retries.Load()
	s.Unfilled = a.Unfilled.Load()
	s.Skipped = a.Skipped.Load()
	s.Gaps = a.Gaps.Load()
	return s
}

// memberTokens returns a function that signs a token for a member of all rooms.
func memberTokens(keyFile string) (func(user string) (string, error), error) {
	text, err := textfile.ReadFile(keyFile, pki.MaxFile)
	if err != nil {
		return nil, err
	}
	key, algorithm, err := token.ParsePrivate(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", keyFile, err)
	}

	return func(user string) (string, error) {
		claims := token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: "member"}}}
		claims.Subject = user
		claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(24 * time.Hour))
		return token.Sign(claims, algorithm, key, "")
	}, nil
}
