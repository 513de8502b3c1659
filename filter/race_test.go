//go:build race

package filter_test

// raceDetector says that the race detector is on. It makes everything slower, so tests must not
// check times or allocations.
const raceDetector = true
