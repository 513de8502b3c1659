package emd

// UseNoise gives w a noise for the next call of CEEMDAN. It is used only if it has the
// same length, Trials, Sifts and seed; otherwise CEEMDAN makes its own.
func (w *Workspace) UseNoise(v *Noise) { w.noise = v }
