//go:build linux

// Package mesh shows that real control planes steer real edges: an xDS server made with
// go-control-plane, and Istio's own. The package exists only for its tests; this file is
// their xDS server.
package mesh

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	router "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	manager "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// service is the name that edges look up, and node identifies them to the control plane.
// provider is the name of the edge's own certificates; Istio supports no other name.
const (
	service  = "core"
	node     = "edge"
	provider = "default"
)

// A pool is a set of core nodes that has a share of the traffic.
type pool struct {
	name     string
	weight   uint32
	places   []place
	outliers bool   // eject nodes that fail
	peer     string // prefix of the identity that nodes must show over the mesh's TLS; empty: the edge uses its own TLS
}

// A place is the location of some of a pool's nodes. The places with the lowest priority
// number are used as long as they are healthy.
type place struct {
	region    string
	priority  uint32
	addresses []string
}

// A plane is a control plane on loopback.
type plane struct {
	address string
	cache   cache.SnapshotCache
	server  *grpc.Server
	version int
}

func startPlane(ctx context.Context) (*plane, error) {
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &plane{address: ln.Addr().String(), cache: cache.NewSnapshotCache(true, cache.IDHash{}, nil), server: grpc.NewServer()}
	discovery.RegisterAggregatedDiscoveryServiceServer(p.server, server.NewServer(ctx, p.cache, nil))
	go p.server.Serve(ln) //nolint:errcheck // ends with stop
	return p, nil
}

func (p *plane) stop() { p.server.Stop() }

// steer replaces all pools of the service.
func (p *plane) steer(pools ...pool) error {
	resources := map[resource.Type][]types.Resource{}
	split := &route.WeightedCluster{}
	for _, pool := range pools {
		split.Clusters = append(split.Clusters, &route.WeightedCluster_ClusterWeight{Name: pool.name, Weight: wrapperspb.UInt32(pool.weight)})
		resources[resource.ClusterType] = append(resources[resource.ClusterType], pool.cluster())
		resources[resource.EndpointType] = append(resources[resource.EndpointType], pool.endpoints())
	}

	resources[resource.RouteType] = []types.Resource{&route.RouteConfiguration{Name: service, VirtualHosts: []*route.VirtualHost{{
		Name: service, Domains: []string{"*"}, Routes: []*route.Route{{
			Match:  &route.RouteMatch{PathSpecifier: &route.RouteMatch_Prefix{}},
			Action: &route.Route_Route{Route: &route.RouteAction{ClusterSpecifier: &route.RouteAction_WeightedClusters{WeightedClusters: split}}},
		}},
	}}}}

	resources[resource.ListenerType] = []types.Resource{&listener.Listener{Name: service, ApiListener: &listener.ApiListener{
		ApiListener: pack(&manager.HttpConnectionManager{
			RouteSpecifier: &manager.HttpConnectionManager_Rds{Rds: &manager.Rds{RouteConfigName: service, ConfigSource: aggregated()}},
			HttpFilters:    []*manager.HttpFilter{{Name: "router", ConfigType: &manager.HttpFilter_TypedConfig{TypedConfig: pack(&router.Router{})}}},
		}),
	}}}

	p.version++
	// We do not call Snapshot.Consistent. It does not look into the listeners of gRPC clients, so it would
	// reject this snapshot.
	snapshot, err := cache.NewSnapshot(strconv.Itoa(p.version), resources)
	if err != nil {
		return err
	}
	return p.cache.SetSnapshot(context.Background(), node, snapshot)
}

func (p pool) cluster() *cluster.Cluster {
	c := &cluster.Cluster{
		Name: p.name, ClusterDiscoveryType: &cluster.Cluster_Type{Type: cluster.Cluster_EDS},
		EdsClusterConfig: &cluster.Cluster_EdsClusterConfig{EdsConfig: aggregated()},
	}

	if p.outliers {
		c.OutlierDetection = &cluster.OutlierDetection{
			Interval: durationpb.New(time.Second), BaseEjectionTime: durationpb.New(time.Minute), MaxEjectionPercent: wrapperspb.UInt32(50),
			FailurePercentageThreshold: wrapperspb.UInt32(50), EnforcingFailurePercentage: wrapperspb.UInt32(100),
			FailurePercentageMinimumHosts: wrapperspb.UInt32(2), FailurePercentageRequestVolume: wrapperspb.UInt32(2),
		}
	}

	if p.peer != "" {
		files := &tls.CertificateProviderPluginInstance{InstanceName: provider}
		c.TransportSocket = &core.TransportSocket{Name: "envoy.transport_sockets.tls", ConfigType: &core.TransportSocket_TypedConfig{
			TypedConfig: pack(&tls.UpstreamTlsContext{CommonTlsContext: &tls.CommonTlsContext{
				TlsCertificateProviderInstance: files,
				ValidationContextType: &tls.CommonTlsContext_CombinedValidationContext{CombinedValidationContext: &tls.CommonTlsContext_CombinedCertificateValidationContext{
					DefaultValidationContext: &tls.CertificateValidationContext{
						CaCertificateProviderInstance: files,
						MatchSubjectAltNames:          []*matcher.StringMatcher{{MatchPattern: &matcher.StringMatcher_Prefix{Prefix: p.peer}}}, //nolint:staticcheck // deprecated, but gRPC reads only this field
					},
				}},
			}}),
		}}
	}
	return c
}

func (p pool) endpoints() *endpoint.ClusterLoadAssignment {
	assignment := &endpoint.ClusterLoadAssignment{ClusterName: p.name}
	for _, place := range p.places {
		locality := &endpoint.LocalityLbEndpoints{
			Locality: &core.Locality{Region: place.region}, Priority: place.priority, LoadBalancingWeight: wrapperspb.UInt32(1),
		}
		for _, a := range place.addresses {
			host, port, _ := net.SplitHostPort(a)
			n, _ := strconv.Atoi(port)
			locality.LbEndpoints = append(locality.LbEndpoints, &endpoint.LbEndpoint{HostIdentifier: &endpoint.LbEndpoint_Endpoint{Endpoint: &endpoint.Endpoint{
				Address: &core.Address{Address: &core.Address_SocketAddress{SocketAddress: &core.SocketAddress{
					Address: host, PortSpecifier: &core.SocketAddress_PortValue{PortValue: uint32(n)},
				}}},
			}}})
		}
		assignment.Endpoints = append(assignment.Endpoints, locality)
	}
	return assignment
}

func aggregated() *core.ConfigSource {
	return &core.ConfigSource{
		ResourceApiVersion: core.ApiVersion_V3, ConfigSourceSpecifier: &core.ConfigSource_Ads{Ads: &core.AggregatedConfigSource{}},
	}
}

func pack(m proto.Message) *anypb.Any {
	a, err := anypb.New(m)
	if err != nil {
		panic(fmt.Sprintf("pack %T: %v", m, err))
	}
	return a
}

// bootstrap returns gRPC's xDS bootstrap configuration for a process. address is that of the control plane, to which
// id, region and metadata identify the process. tls is the directory of the process's certificate.
func bootstrap(address, id, region, tls string, metadata map[string]any) string {
	b, err := json.Marshal(map[string]any{
		"xds_servers": []any{map[string]any{
			"server_uri": address, "channel_creds": []any{map[string]any{"type": "insecure"}}, "server_features": []string{"xds_v3"},
		}},
		"node": map[string]any{"id": id, "locality": map[string]any{"region": region}, "metadata": metadata},
		"certificate_providers": map[string]any{provider: map[string]any{"plugin_name": "file_watcher", "config": map[string]any{
			"certificate_file": filepath.Join(tls, pki.FileCert), "private_key_file": filepath.Join(tls, pki.FileKey),
			"ca_certificate_file": filepath.Join(tls, pki.FileCA), "refresh_interval": "1s",
		}}},
	})
	if err != nil {
		panic(fmt.Sprintf("bootstrap: %v", err))
	}
	return string(b)
}
