package election

import "time"

// LastHeard returns when a peer's last report has arrived, or the zero time if the peer is not measured.
func (d *Detector) LastHeard(id string) time.Time {
	if node := d.nodes[id]; node != nil {
		return node.reported
	}
	return time.Time{}
}
