package spec

// CASecret is the Secret with the fleet's CA, in clusters that issue their own certificates.
const CASecret = "ca"

// Kinds of cert-manager's issuers.
const (
	Issuer        = "Issuer"
	ClusterIssuer = "ClusterIssuer"
)

func (c *checker) secrets() {
	const key, guide = "secrets.certificates", "docs/guide/certificates.md"
	switch s := c.f.Secrets; {
	case !c.f.Has(key):
		c.warn(key, "nothing renews the certificates, and the fleet stops when they expire: create the Secret %s in every cluster and set %s, or set %s if you renew them yourself; see %s", CASecret, ByJob, BySecret, guide)
	case s.Certificates == ByJob || s.Certificates == BySecret:
		if s.Issuer != "" || s.IssuerKind != "" {
			c.warn(key, "issuer and issuer_kind have no effect: set %s, or remove them", ByCertManager)
		}
	case s.Certificates != ByCertManager:
		c.bad(key, "%q: use %s, %s or %s", s.Certificates, ByJob, BySecret, ByCertManager)
	case s.Issuer == "":
		c.bad("secrets.issuer", "set the name of the Issuer for the fleet's own CA, and issuer_kind: %s", Issuer)
	case s.IssuerKind == "":
		c.warn("secrets.issuer", "with a ClusterIssuer, every namespace can get an operator's certificate: use an Issuer in %s, and set issuer_kind: %s; see %s", c.f.Namespace, Issuer, guide)
	case s.IssuerKind != Issuer && s.IssuerKind != ClusterIssuer:
		c.bad("secrets.issuer_kind", "%q: use %s or %s", s.IssuerKind, Issuer, ClusterIssuer)
	}
}
