package spec

// Ambient reports whether the fleet is in Istio's ambient mesh.
func (o Options) Ambient() bool { return o.Istio && o.IstioMode == "ambient" }

// Sidecars reports whether the fleet's pods get Istio's proxies.
func (o Options) Sidecars() bool { return o.Istio && (o.IstioMode == "" || o.IstioMode == "sidecar") }

func (c *checker) mesh() {
	if o := c.f.Options; o.IstioMode != "" && !o.Ambient() && !o.Sidecars() {
		c.bad("options.istio_mode", "%q: use sidecar or ambient, with istio: true", o.IstioMode)
	}
}
