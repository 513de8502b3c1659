// Package simulate simulates idle clients behind invented networks, in virtual time, and
// compares Barrage's heartbeat with others.
package simulate
