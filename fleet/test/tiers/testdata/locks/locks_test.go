package locks

import (
	"sync"
	"testing"
)

func TestSameName(*testing.T) { new(sync.Mutex).Lock() }
