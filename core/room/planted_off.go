//go:build !plantedbugs

package room

// A normal build has none of the bugs of planted.go.
const plantDropped = false
