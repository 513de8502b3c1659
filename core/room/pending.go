package room

// LastCut returns the id of the last cut that the shard has carried out. It cannot carry one out yet.
func (s *Shard) LastCut() uint64 { return 0 }
