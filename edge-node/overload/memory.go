package overload

// Pressure says how near the process is to its memory budget.
type Pressure uint8

// The levels of pressure.
const (
	Normal   Pressure = iota
	High              // drop caches, and reject bulk work and arrivals
	Critical          // also disconnect those who hold most
)

// MemoryPressure returns the current pressure. Without a budget it is Normal.
func (m *Manager) MemoryPressure() Pressure { return Normal }
