package main

import "time"

// The constants of the formulas for core nodes in docs/guide/sizing.md. Change both together.
const (
	entryCPU   = 1500 * time.Microsecond // of three nodes
	messageCPU = 60 * time.Microsecond   // of three nodes
	maxEntries = 200                     // a second, in a shard that combines messages

	logOverhead   = 90      // bytes of a message in the log, besides its text
	logFileBytes  = 8 << 20 // preallocated for each shard, and for the control shard
	logAge        = time.Hour
	logLimitBytes = 1 << 30 // storage.log_bytes

	storeOverhead = 30   // bytes of a compressed message in the store, besides its text
	storeMean     = 1.25 // for trimmed messages that wait for a compaction
	storePeak     = 1.5

	// New files wait for their first compaction, and are not compressed.
	newFileAge      = 3 * time.Minute
	newFileOverhead = 100
	newFileBytes    = 100e6
)

// predictCPUs returns the CPUs that three nodes need for the load of the table long.
func predictCPUs() float64 {
	return (min(longRate, maxEntries)*entryCPU + longRate*messageCPU).Seconds()
}

// predictDisk returns a node's disk space after some time under the load of the table long.
func predictDisk(sent int, elapsed time.Duration) diskUse {
	perSecond := float64(sent) / elapsed.Seconds() // below longRate on an overloaded machine
	logged := perSecond * min(elapsed, logAge).Seconds() * (textBytes + logOverhead)
	newFiles := min(perSecond*min(elapsed, newFileAge).Seconds()*(textBytes+newFileOverhead), newFileBytes)
	return diskUse{
		log:   min(logged, logLimitBytes) + 2*logFileBytes,
		store: min(float64(sent), longRooms*defaultRetain*storeMean)*(textBytes+storeOverhead) + newFiles,
	}
}
