//go:build !linux

package core

func relaxTimers() {}
