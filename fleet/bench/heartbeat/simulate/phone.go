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
	locked        // the system has closed its socket, and tells it on waking
	gone          // the user has closed it
	states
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
	rand        *rand.Rand // only for the user and the room, so that they do not depend on the rule
	keeper      keeper
	networks    *[2]network // Wi-Fi and cellular
	habit, room int

	now, changeAt, switchAt, messageAt, connectAt time.Duration

	state       state
	on          int // index in networks
	connected   bool
	last        time.Duration // when it last sent or received a packet
	usage       Usage         // totals
	connections int
}

// after returns the time of the next event of a Poisson process.
func (p *phone) after(mean time.Duration) time.Duration {
	return p.now + time.Duration(p.rand.ExpFloat64()*float64(mean))
}

func (p *phone) step() {
	p.now += time.Second
	if p.now >= p.changeAt {
		stays := habits[p.habit].stays
		p.state = (p.state + 1) % states
		for stays[p.state] == 0 {
			p.state = (p.state + 1) % states
		}
		p.changeAt = p.after(stays[p.state])
		p.keeper.changed()
		p.connected = p.connected && p.state < locked
	}

	if p.now >= p.switchAt { // the system ends the socket, and nobody tells the server
		p.on = 1 - p.on
		p.switchAt = p.after(switchEvery)
		p.connected = false
		p.connectAt = p.now + reconnect
	}

	message := p.now >= p.messageAt
	if message {
		p.messageAt = p.after(roomPauses[p.room])
	}
	if p.state >= locked {
		return
	}

	if p.connected {
		if message && p.reachable() {
			p.packet()
		}
		p.keeper.tick(message)
	} else if p.now >= p.connectAt {
		p.connected = true
		p.connections++
		p.keeper.connect()
		p.packet()
	}

	p.usage.seconds++
	if !p.reachable() {
		p.usage.Dark++
	}
}

func (p *phone) reachable() bool { return p.connected && p.now-p.last <= p.networks[p.on].timeout }

func (p *phone) packet() {
	if p.now-p.last > radioTail {
		p.usage.WakeUps++
	}
	p.last = p.now
}

// send sends a frame. The phone reconnects if the network has dropped the connection for good.
func (p *phone) send() (end ending) {
	if !p.reachable() {
		var takes time.Duration
		end, takes = p.networks[p.on].ping()
		p.connected = end == revived
		p.connectAt = p.now + takes
	}
	p.packet()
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
	k.mars[k.on].first = 0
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
		k.due = k.now + k.mars[k.on].idle(k.now).length
	}
}

func (k *clientKeeper) tick(bool) {
	if k.now < k.due {
		return
	}

	k.usage.Beats++
	end := k.send()
	if k.every == 0 && k.state == hidden {
		k.mars[k.on].done(k.now, silence{ending: end})
	}
	k.plan()
}
