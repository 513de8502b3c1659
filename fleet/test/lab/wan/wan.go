//go:build linux

// Package wan carries packets between regions, with a configurable delay, jitter, loss
// and bandwidth for each direction. It is a router in user space, because many kernels
// lack the netem queueing discipline. It reads and writes whole IP packets through a TUN
// device in each region's namespace.
package wan

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

const (
	device = "wan0"
	mtu    = 1500
	// queued is the maximum number of waiting packets in one direction. At full size they
	// are 6 MB, or 0.3 s at 160 Mbit/s.
	queued = 4096
	// maxTable limits the size of a table that is sent to the router. Real tables are far
	// smaller.
	maxTable = 1 << 20
)

// A Table has the rule of each direction, and the regions that are isolated from all
// others. A direction without a rule forwards everything at once.
type Table struct {
	Rules map[string]Rule `json:"links,omitempty"` // by Direction
	Cut   map[string]bool `json:"cut,omitempty"`   // by region
	Seed  uint64          `json:"seed,omitempty"`  // of loss and jitter
}

// Direction names the direction from one region to another.
func Direction(from, to string) string { return from + ">" + to }

// Count is what one direction has carried and dropped since the router began.
type Count struct {
	Packets uint64 `json:"packets"`
	Bytes   uint64 `json:"bytes"`
	Lost    uint64 `json:"lost"`    // by rule or partition
	Dropped uint64 `json:"dropped"` // because the queue was full
}

// Status is the router's response.
type Status struct {
	Table  Table            `json:"table"`
	Counts map[string]Count `json:"counts"`
}

// A packet on its way.
type packet struct {
	at   time.Time
	data []byte
}

// A direction carries the packets from one region to another.
type direction struct {
	out   *os.File // the far region's device
	queue chan packet

	mu          sync.Mutex // guards the fields below
	rule        Rule
	partitioned bool
	shaper      shaper

	packets, bytes, lost, dropped atomic.Uint64
}

// A router has a direction for each ordered pair of regions.
type router struct {
	lab        plan.Lab
	file       string // where the table is kept
	devices    []*os.File
	directions map[string]*direction

	mu    sync.Mutex // guards table and file
	table Table
}

// Run routes until ctx is done. The table is kept in dir/links.json, changed
// and read through the socket dir/wan.sock.
func Run(ctx context.Context, dir string, lab plan.Lab) error {
	r := &router{lab: lab, file: filepath.Join(dir, "links.json"), directions: map[string]*direction{}}
	if err := r.load(); err != nil {
		return err
	}

	for _, region := range lab.Regions {
		f, err := open(region)
		if err != nil {
			return fmt.Errorf("device of region %s: %w", region.Name, err)
		}
		defer f.Close()
		r.devices = append(r.devices, f)
	}

	for i, from := range lab.Regions {
		for j, to := range lab.Regions {
			if i != j {
				r.directions[Direction(from.Name, to.Name)] = &direction{out: r.devices[j], queue: make(chan packet, queued)}
			}
		}
	}
	r.apply()

	for _, region := range lab.Regions { // routes can be added only when the devices exist
		if err := r.connect(region); err != nil {
			return fmt.Errorf("routes of region %s: %w", region.Name, err)
		}
	}

	socket := filepath.Join(dir, "wan.sock")
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: r, ReadHeaderTimeout: 5 * time.Second}

	var workers sync.WaitGroup
	for i, region := range lab.Regions {
		workers.Go(func() { r.read(region, r.devices[i]) })
	}
	for _, d := range r.directions {
		workers.Go(func() { d.deliver(ctx) })
	}
	workers.Go(func() {
		<-ctx.Done()
		server.Close()
		for _, f := range r.devices {
			f.Close()
		}
	})

	err = server.Serve(listener)
	if ctx.Err() == nil {
		return err // without its socket the router is of no use; main exits
	}
	workers.Wait()
	return nil
}

// read passes on what a region sends to others.
func (r *router) read(from plan.Region, device *os.File) {
	buffer := make([]byte, 65536)
	for {
		n, err := device.Read(buffer)
		if err != nil {
			return
		}

		// An IPv4 header has at least 20 bytes. It begins with the version, and has the destination at byte 16.
		if n < 20 || buffer[0]>>4 != 4 {
			continue // the lab has only IPv4 addresses
		}
		to, ok := r.lab.At(netip.AddrFrom4([4]byte(buffer[16:20])))
		if !ok || to == from {
			continue
		}
		r.directions[Direction(from.Name, to.Name)].accept(buffer[:n], time.Now())
	}
}

func (d *direction) accept(data []byte, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.partitioned {
		d.lost.Add(1)
		return
	}
	at, ok := d.shaper.next(d.rule, len(data), now)
	if !ok {
		d.lost.Add(1)
		return
	}

	select {
	case d.queue <- packet{at: at, data: append([]byte(nil), data...)}:
		d.packets.Add(1)
		d.bytes.Add(uint64(len(data)))
	default:
		d.dropped.Add(1)
	}
}

// deliver writes each packet to the destination region when it is due. Packets that are
// on their way when a region is isolated are lost.
func (d *direction) deliver(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-d.queue:
			if wait := time.Until(p.at); wait > 0 {
				timer.Reset(wait)
				select {
				case <-ctx.Done():
					return
				case <-timer.C:
				}
			}

			d.mu.Lock()
			partitioned := d.partitioned
			d.mu.Unlock()
			if partitioned {
				d.lost.Add(1)
				continue
			}
			if _, err := d.out.Write(p.data); err != nil {
				d.dropped.Add(1)
			}
		}
	}
}

// ServeHTTP returns the Status for a GET, and applies the Table of a PUT.
func (r *router) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodPut {
		var t Table
		d := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxTable))
		d.DisallowUnknownFields()
		if err := d.Decode(&t); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if err := r.set(t); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}

	r.mu.Lock()
	status := Status{Table: r.table, Counts: map[string]Count{}}
	r.mu.Unlock()
	for name, d := range r.directions {
		status.Counts[name] = Count{Packets: d.packets.Load(), Bytes: d.bytes.Load(), Lost: d.lost.Load(), Dropped: d.dropped.Load()}
	}

	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(status) //nolint:errcheck,errchkjson // the client is gone
}

func (r *router) set(t Table) error {
	for name, rule := range t.Rules {
		if r.directions[name] == nil {
			return fmt.Errorf("link %s: %w", name, plan.ErrUnknown)
		}
		if err := rule.Check(); err != nil {
			return fmt.Errorf("link %s: %w", name, err)
		}
	}
	for name := range t.Cut {
		if _, err := r.lab.Region(name); err != nil {
			return err
		}
	}

	b, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := os.WriteFile(r.file, b, 0o644); err != nil {
		return err
	}
	r.table = t
	r.apply()
	return nil
}

func (r *router) load() error {
	b, err := os.ReadFile(r.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &r.table); err != nil {
		return fmt.Errorf("%s: %w", r.file, err)
	}
	return nil
}

// apply gives each direction its rule. It also restarts the random losses from the seed.
func (r *router) apply() {
	for i, from := range r.lab.Regions {
		for j, to := range r.lab.Regions {
			d := r.directions[Direction(from.Name, to.Name)]
			if d == nil {
				continue
			}
			d.mu.Lock()
			d.rule = r.table.Rules[Direction(from.Name, to.Name)]
			d.partitioned = r.table.Cut[from.Name] || r.table.Cut[to.Name]
			d.shaper = shaper{rng: rand.New(rand.NewPCG(r.table.Seed, uint64(i)<<32|uint64(j))), last: d.shaper.last}
			d.mu.Unlock()
		}
	}
}

// open makes a region's TUN device; it exists as long as the file is open.
func open(region plan.Region) (f *os.File, err error) {
	err = netns.Do(region.Namespace(), func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		req, err := unix.NewIfreq(device)
		if err != nil {
			return err
		}
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, req); err != nil {
			unix.Close(fd)
			return fmt.Errorf("make %s: %w", device, err)
		}
		f = os.NewFile(uintptr(fd), device)
		return nil
	})
	return f, err
}

// connect routes a region's traffic for all other regions through its device. Their pods
// cannot be reached.
func (r *router) connect(region plan.Region) error {
	lines := []string{fmt.Sprintf("link set %s mtu %d up", device, mtu)}
	for _, other := range r.lab.Regions {
		if other != region {
			lines = append(lines,
				fmt.Sprintf("route replace %s dev %s src %s", other.Network(), device, region.IP()),
				"route replace blackhole "+other.Pods())
		}
	}
	return netns.IP(region.Namespace(), lines...)
}

// Get returns the status of a lab's router.
func Get(ctx context.Context, dir string) (Status, error) { return call(ctx, dir, http.MethodGet, nil) }

// Set sends a new table to the router.
func Set(ctx context.Context, dir string, t Table) (Status, error) {
	return call(ctx, dir, http.MethodPut, t)
}

func call(ctx context.Context, dir, method string, body any) (Status, error) {
	client := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(dir, "wan.sock"))
		},
	}}
	defer client.CloseIdleConnections()

	b, err := json.Marshal(body)
	if err != nil {
		return Status{}, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://wan/", bytes.NewReader(b))
	if err != nil {
		return Status{}, err
	}

	resp, err := client.Do(req)
	if err != nil {
		return Status{}, fmt.Errorf("router between regions: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return Status{}, fmt.Errorf("router between regions: %s", reason)
	}
	var s Status
	return s, json.NewDecoder(resp.Body).Decode(&s)
}
