//go:build !linux

package proc

import (
	"errors"
	"time"
)

func cpuOf(int) (time.Duration, error) {
	return 0, errors.New("only Linux reports the usage of other processes")
}
