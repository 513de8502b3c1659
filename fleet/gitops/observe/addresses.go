package observe

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/barrage-im/barrage/protocol/transport"
)

// A Service is a Service that one of the fleet's parts has applied.
type Service struct {
	Part    string `json:"part"`
	Address string `json:"address,omitempty"` // of its load balancer
	Problem string `json:"problem,omitempty"` // why its load balancer has no address
}

// Services returns the fleet's Services by name.
func (c *Cluster) Services(ctx context.Context) (map[string]Service, error) {
	list, err := c.client.Resource(services).Namespace(c.place.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}

	found := map[string]Service{}
	for i := range list.Items {
		o := &list.Items[i]
		s := Service{Part: o.GetLabels()[ownerLabel], Address: address(o)}
		if !isPartName(s.Part) || o.GetDeletionTimestamp() != nil {
			continue
		}

		if Text(o, "spec", "type") == "LoadBalancer" && s.Address == "" {
			e, err := c.newestEvent(ctx, c.place.Namespace, "involvedObject.kind=Service,type=Warning", func(e event) bool { return e.object == o.GetName() })
			if err != nil {
				return nil, err
			}
			s.Problem = fmt.Sprintf("the load balancer of Service %s has no address: %s", o.GetName(), cmp.Or(e.message, "no controller has reported on it yet"))
		}
		found[o.GetName()] = s
	}
	return found, nil
}

func address(service *unstructured.Unstructured) string {
	for _, ingress := range Objects(service, "status", "loadBalancer", "ingress") {
		if a := cmp.Or(Text(ingress, "ip"), Text(ingress, "hostname")); a != "" {
			return a
		}
	}
	return ""
}

// Probe opens a connection to an endpoint as a client does, and closes it. It sends no
// token and accepts any certificate, because this machine may not have the clients' CA.
func Probe(ctx context.Context, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	conn, err := transport.Dial(ctx, endpoint, transport.DialOptions{TLS: &tls.Config{InsecureSkipVerify: true}})
	if err != nil {
		return fmt.Errorf("an endpoint does not answer from this machine: %s", oneLine(err.Error()))
	}
	_ = conn.Close() // it has responded
	return nil
}
