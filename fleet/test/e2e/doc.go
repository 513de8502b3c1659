// Package e2e contains the end-to-end tests. They run the real binary with real sockets and disks,
// inject faults, and check what every client saw with package history. Package rig starts the
// processes and the load.
package e2e

//tiers:norace the code under test runs in other processes
//tiers:alone servers and browsers have real timeouts, and other packages would take most of their CPU time
