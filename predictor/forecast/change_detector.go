package forecast

const (
	changeSlack = 1  // in expected absolute errors; a smaller one-step error does not count, even if it is always on the same side
	changeLimit = 20 // a sum above this is a change
	changeClip  = 5  // the most that one sample can count, so that an outlier is not a change
)

// A changeDetector detects one-step errors that stay on one side (CUSUM, Page 1954).
type changeDetector struct {
	up, down float64
	changes  int
}

// learn adds a one-step error, in units of the expected absolute error. It returns
// true if the regime has changed.
func (d *changeDetector) learn(u float64) bool {
	u = max(-changeClip, min(changeClip, u))
	d.up = max(0, d.up+u-changeSlack)
	d.down = max(0, d.down-u-changeSlack)
	if d.up < changeLimit && d.down < changeLimit {
		return false
	}
	d.up, d.down = 0, 0
	d.changes++
	return true
}
