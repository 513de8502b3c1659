// Package heartbeat learns how long a client's network keeps an idle connection, so that
// the server sends as few heartbeats as possible, but never too late.
//
// A Tracker has the state of one connection. Classes has what is known about the clients'
// networks. The caller reports events and their times to both; neither has a clock, a
// timer or a socket. docs/internals/heartbeat.md describes the algorithm.
package heartbeat
