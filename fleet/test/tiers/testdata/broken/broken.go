// Package broken has no tests, and does not compile.
package broken

var _ = undefined
