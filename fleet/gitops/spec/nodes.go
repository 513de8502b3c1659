package spec

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// A Node is a core node.
type Node struct {
	Name, Region, Cluster string
	Address               string // host:port for other clusters
	Balanced              bool   // Address is that of a Service of its own
	Votes                 bool
}

// Nodes are all core nodes, in the order of the fleet file.
func (f *Fleet) Nodes() (list []Node) {
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			for i := range max(c.Voters, 0) + max(c.Learner, 0) {
				list = append(list, f.node(r, c, i))
			}
		}
	}
	return list
}

// node is node i of a cluster: the voters come first.
func (f *Fleet) node(r Region, c Cluster, i int) Node {
	set := "core-" + c.Name
	ordinal := i
	if i >= c.Voters {
		set = "learner-" + c.Name
		ordinal = i - c.Voters
	}

	n := Node{Name: fmt.Sprintf("%s-%d", set, ordinal), Region: r.Name, Cluster: c.Name, Votes: i < c.Voters}
	n.Address = fmt.Sprintf("%s.%s:%d", n.Name, f.CoreDomain(&c), CorePort)
	if i < len(c.Core) {
		n.Address = c.Core[i]
		n.Balanced = true
	}
	return n
}

// CoreDomain is the DNS domain of a cluster's core pods.
func (f *Fleet) CoreDomain(c *Cluster) string {
	return strings.TrimSuffix("core."+f.Namespace+".svc."+c.Domain, ".")
}

// HostPort splits host:port. The port is 0 if the address is not valid.
func HostPort(address string) (host string, port int) {
	u, err := url.Parse("//" + address)
	if err != nil || u.Host != address {
		return "", 0
	}
	n, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil {
		return "", 0
	}
	return u.Hostname(), int(n)
}
