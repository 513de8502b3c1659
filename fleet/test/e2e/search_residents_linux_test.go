package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A residentLoad has clients that can use only the edge of their region. The other clients leave an edge that fails them, so they
// cannot tell how a region is served. Each region has a resident in each of their rooms, and all their messages are large.
type residentLoad struct {
	*rig.Load
	regions map[string]string // by the names of the members

	controlWrites []delivery
	stopWriting   func()
}

const (
	residentRooms = 8
	// residentBytes is more than jumboMTU, and within the default limit of a message.
	residentBytes = 3500
)

// addResidents also has an operator write to control once a second, through a healthy node.
func (s *search) addResidents(t *testing.T, victim *rig.Process, seed uint64) *residentLoad {
	t.Helper()
	oneEndpointEach := *s.Cluster
	oneEndpointEach.Endpoints = nil
	for i := range s.Edges {
		oneEndpointEach.Endpoints = append(oneEndpointEach.Endpoints, s.Endpoints[2*i])
	}

	r := &residentLoad{regions: map[string]string{}}
	r.Load = rig.StartLoad(t, &oneEndpointEach, rig.LoadOptions{
		Prefix: "resident-", Rooms: residentRooms, PerRoom: len(s.Edges), Interval: 2 * time.Second, Seed: seed,
		Padding: " " + strings.Repeat("x", residentBytes),
		Configure: func(cfg *client.Config) {
			cfg.Endpoints = cfg.Endpoints[:1]
			cfg.Dialer = onlyEndpoint(cfg.Endpoints[0])
		},
	})
	for i, m := range r.Members {
		r.regions[m.Name] = regionFlag(s.Edges[i%len(s.Edges)])
	}
	s.requireAllShards(t, r.Rooms)

	healthy := slices.IndexFunc(s.Cores, func(p *rig.Process) bool { return p != victim })
	r.stopWriting = repeatEvery(t.Context(), time.Second, func(ctx context.Context) {
		write := delivery{sent: s.now(), arrived: never}
		if err := s.writeToControl(context.WithoutCancel(ctx), healthy); err != nil {
			t.Logf("%s: a write to control has failed: %v", time.Now().Format(time.StampMilli), err)
		} else {
			write.arrived = s.now()
		}
		r.controlWrites = append(r.controlWrites, write)
	})
	t.Cleanup(r.stopWriting)
	return r
}

// onlyEndpoint is a dialer that cannot reach the other endpoints, which edges tell their clients about.
type onlyEndpoint string

func (only onlyEndpoint) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	if endpoint != string(only) {
		return nil, fmt.Errorf("a resident does not use %s", endpoint)
	}

	conn, err := transport.Dial(ctx, endpoint, transport.DialOptions{Encoding: transport.Proto})
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// requireAllShards makes sure that no shard can stop unnoticed.
func (s *search) requireAllShards(t *testing.T, rooms []string) {
	t.Helper()
	missing := slices.Clone(rpc.RoomShards(s.state))
	for _, room := range rooms {
		shard, _ := rpc.ShardOf(s.state, room)
		missing = slices.DeleteFunc(missing, func(other uint32) bool { return other == shard })
	}
	if len(missing) > 0 {
		t.Fatalf("the shards %v have none of the rooms %v", missing, rooms)
	}
}

// writeToControl bans a user in a pattern of rooms, which affects no client. Control keeps such sanctions.
func (s *search) writeToControl(ctx context.Context, core int) error {
	return s.CallNode(ctx, core, func(ctx context.Context, op rpc.OperatorClient) error {
		response, err := op.ModerateRoom(ctx, &rpc.Moderate{Room: "unused-*", Action: protocol.Ban, User: "nobody", Reason: time.Now().String()})
		if response.GetResult().GetCode() != 0 {
			return errors.New(response.GetMessage())
		}
		return err
	})
}

// withoutEdgeOf returns the cluster as clients see it who do not use the region of a core node.
func (s *search) withoutEdgeOf(p *rig.Process) *rig.Cluster {
	i := slices.Index(s.Edges, s.edgeBeside(p))
	rest := *s.Cluster
	rest.Edges = slices.Delete(slices.Clone(s.Edges), i, i+1)
	rest.Endpoints = slices.Delete(slices.Clone(s.Endpoints), 2*i, 2*i+2)
	return &rest
}

// checkResidents judges the service of the healthy regions in a round, and what the status said about each region.
func (s *search) checkResidents(t *testing.T, record roundRecord) {
	t.Helper()
	s.residents.stopWriting()
	events := s.residents.Complete(t)
	checkHistory(t, s.residents.Load, events)

	checkServed(t, "writes to control", s.residents.controlWrites, record.began)
	for _, region := range s.regionsSeen(events, record.victimRegion) {
		if region.healthy {
			checkServed(t, "acknowledgements in "+region.name, region.acks, record.began)
			checkServed(t, "deliveries in "+region.name, region.deliveries, record.began)
		}

		t.Logf("region %s, as the status/its clients saw it: %s", region.name, region.timeline(record.samples, record.began))
		if err := judgeRegionStatus(record.samples, region, record.began); err != nil {
			t.Errorf("BROKEN agreement: %v: %v", record.round, err)
		}
	}
}

func checkServed(t *testing.T, what string, waits []delivery, began time.Duration) {
	t.Helper()
	if err := judgeService(waits, began); err != nil {
		t.Errorf("BROKEN path: %s: %v", what, err)
		return
	}

	_, recovered := agesAround(waits, began)
	t.Logf("%s: served again after %.1f s; p90 of %v at the end", what, timeUntilServed(waits, began).Seconds(), recovered)
}

// regionsSeen sorts the residents' history by region. It leaves out the deliveries of messages from the victim's region,
// because those may have been late before they reached the log.
func (s *search) regionsSeen(events []history.Event, victimRegion string) (seen []regionSeen) {
	regions := s.residents.regions
	acks := s.waitsFor(history.Ack, s.residents.Load, events)
	deliveries := s.waitsFor(history.Deliver, s.residents.Load, events)
	deliveries = slices.DeleteFunc(deliveries, func(d delivery) bool { return regions[d.sender] == victimRegion })

	for _, name := range greyRegions {
		isElsewhere := func(d delivery) bool { return regions[d.reader] != name }
		seen = append(seen, regionSeen{
			name:       name,
			healthy:    name != victimRegion,
			acks:       slices.DeleteFunc(slices.Clone(acks), isElsewhere),
			deliveries: slices.DeleteFunc(slices.Clone(deliveries), isElsewhere),
		})
	}
	return seen
}
