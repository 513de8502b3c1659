package ops

import "fmt"

// UsageError is an error in the command line, the environment or a configuration file.
// The program ends with exit code 2.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// ExitCode returns 2, the exit code for usage errors.
func (e *UsageError) ExitCode() int { return 2 }

// Usagef makes a UsageError.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }
