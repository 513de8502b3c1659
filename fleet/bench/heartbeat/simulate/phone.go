package simulate

import (
	"math/rand/v2"
	"time"
)

// state is what an application is doing.
type state uint8

const (
	visible state = iota
	hidden        // it runs in the background
	locked        // the phone is locked and has closed the socket; the application finds out when it wakes
	gone          // the user has closed it
	stateCount
)

// radioTail is how long a phone's radio stays awake after a packet.
const radioTail = 10 * time.Second

// A keeper keeps the connection of a phone alive.
type keeper interface {
	connect()
	// changed is called when the phone has entered another state.
	changed()
	// tick is called every second while the phone is connected. message is true if the server has sent one.
	tick(message bool)
}

// A phone is a user, a room and a path to the server, simulated second by second.
type phone struct {
	rand     *rand.Rand // only for the user and the room, so that they do not depend on the rule
	keeper   keeper
	networks *[2]network // Wi-Fi and cellular
	habit    int         // index in habits
	room     int         // index in roomPauses

	now       time.Duration
	changeAt  time.Duration // when it enters its next state
	switchAt  time.Duration // when it switches to the other network
	messageAt time.Duration // when its room has the next message
	connectAt time.Duration // the earliest time at which it reconnects

	state        state
	networkIndex int // index in networks
	connected    bool
	lastPacketAt time.Duration // when it last sent or received a packet
	usage        Usage         // totals
	connections  int
}

// after returns the time of the next event of a Poisson process.
func (p *phone) after(mean time.Duration) time.Duration {
	return p.now + time.Duration(p.rand.ExpFloat64()*float64(mean))
}

// step simulates one second.
func (p *phone) step() {
	p.now += time.Second
	if p.now >= p.changeAt {
		stays := habits[p.habit].stays
		p.state = (p.state + 1) % stateCount
		for stays[p.state] == 0 {
			p.state = (p.state + 1) % stateCount
		}
		p.changeAt = p.after(stays[p.state])
		p.keeper.changed()
		p.connected = p.connected && p.state < locked
	}

	if p.now >= p.switchAt { // the system ends the socket, and nobody tells the server
		p.networkIndex = 1 - p.networkIndex
		p.switchAt = p.after(switchEvery)
		p.connected = false
		p.connectAt = p.now + reconnectDelay
	}

	message := p.now >= p.messageAt
	if message {
		p.messageAt = p.after(roomPauses[p.room])
	}
	// An application that is locked or gone does not run.
	if p.state >= locked {
		return
	}

	if p.connected {
		if message && p.reachable() {
			p.recordPacket()
		}
		p.keeper.tick(message)
	} else if p.now >= p.connectAt {
		p.connected = true
		p.connections++
		p.keeper.connect()
		p.recordPacket()
	}

	p.usage.seconds++
	if !p.reachable() {
		p.usage.Dark++
	}
}

func (p *phone) reachable() bool {
	return p.connected && p.now-p.lastPacketAt <= p.networks[p.networkIndex].timeout
}

func (p *phone) recordPacket() {
	if p.now-p.lastPacketAt > radioTail {
		p.usage.WakeUps++
	}
	p.lastPacketAt = p.now
}

// send sends a frame. The phone reconnects if the network has dropped the connection for good.
func (p *phone) send() (end ending) {
	if !p.reachable() {
		var takes time.Duration
		end, takes = p.networks[p.networkIndex].ping()
		p.connected = end == revived
		p.connectAt = p.now + takes
	}
	p.recordPacket()
	return end
}

// A clientKeeper sends heartbeats from the phone, whatever it receives: the server needs them to know
// that the phone is still there.
type clientKeeper struct {
	*phone
	every time.Duration // 0: Mars' rule
	mars  [2]*mars      // by network
	due   time.Duration
}

func (k *clientKeeper) connect() {
	k.mars[k.networkIndex].beatsSinceConnect = 0
	k.plan()
}

func (k *clientKeeper) changed() {}

func (k *clientKeeper) plan() {
	switch {
	case k.every > 0:
		k.due = k.now + k.every
	case k.state == visible:
		k.due = k.now + marsMin
	default:
		k.due = k.now + k.mars[k.networkIndex].idle(k.now).length
	}
}

func (k *clientKeeper) tick(bool) {
	if k.now < k.due {
		return
	}

	k.usage.Beats++
	end := k.send()
	if k.every == 0 && k.state == hidden {
		k.mars[k.networkIndex].finishSilence(k.now, silence{ending: end})
	}
	k.plan()
}
