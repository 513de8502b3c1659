package core

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// With bootstrap_node, all nodes can use the same configuration: the named node creates the cluster, and all others
// wait for it.
func TestClusterIsCreatedOnlyByBootstrapNode(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]bool{"c1": true, "c2": false} {
		cfg := Default()
		cfg.Node, cfg.BootstrapNode, cfg.Data = name, "c1", t.TempDir()
		m, err := decide(cfg, nil)
		if first != (err == nil && m.Bootstrap) {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
}

func TestClusterIsCreatedOnlyWhenThereIsNone(t *testing.T) {
	t.Parallel()
	empty := func(name string, bootstraps bool) members.SeedResponse {
		return members.SeedResponse{Empty: &rpc.NodeStatus{Node: &rpc.Node{Id: name}, Empty: true, Bootstraps: bootstraps}}
	}
	of := func(cluster string, renewedFrom ...string) members.SeedResponse {
		return members.SeedResponse{State: &rpc.ControlState{Cluster: cluster, RenewedFrom: renewedFrom, Nodes: []*rpc.Node{{Id: "c2"}}}}
	}
	silent := members.SeedResponse{Err: errors.New("c3:7000 does not answer")}
	for name, c := range map[string]struct {
		responses []members.SeedResponse
		want      string
	}{
		"all are empty":            {[]members.SeedResponse{empty("c1", false), empty("c2", true), empty("c3", false)}, "creates c2"},
		"one is silent":            {[]members.SeedResponse{empty("c1", false), silent}, "c3:7000 does not answer"},
		"a lower name bootstraps":  {[]members.SeedResponse{empty("c3", true), empty("c1", true)}, "waits for c1"},
		"a higher name bootstraps": {[]members.SeedResponse{empty("c3", true)}, "creates c2"},
		"one has a cluster":        {[]members.SeedResponse{silent, of("A")}, "joins A as c2.2"},
		"two clusters":             {[]members.SeedResponse{of("A"), of("B")}, "two clusters, A and B"},
		"a renewed cluster":        {[]members.SeedResponse{of("A"), of("B", "A"), of("A")}, "joins B as c2.2"},
	} {
		cfg := Default()
		cfg.Node, cfg.Bootstrap = "c2", true
		var got string
		switch m, err := decide(cfg, c.responses); {
		case err != nil:
			got = err.Error()
		case m.Bootstrap:
			got = "creates " + m.Node
		default:
			got = fmt.Sprintf("joins %s as %s", m.Cluster, m.Node)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestExitCode3MeansDamageOnly(t *testing.T) {
	t.Parallel()
	directory := func(file, content string) error {
		cfg := Default()
		cfg.Node, cfg.Data = "c1", t.TempDir()
		if err := os.WriteFile(filepath.Join(cfg.Data, file), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := identify(cfg)
		return err
	}
	for err, want := range map[error]int{
		classify(fmt.Errorf("log record 7: %w", replica.ErrCorrupt)):    3,
		classify(fmt.Errorf("stored level: %w", machine.ErrCorrupt)):    3,
		classify(errors.New("a write to the log has been hanging")):     1,
		classify(fmt.Errorf("write vote: %w", syscall.EIO)):             1,
		classify(fmt.Errorf("state store: %w", syscall.EMFILE)):         1,
		classify(replica.ErrOtherCluster):                               4,
		classify(replica.ErrNewerSchema):                                4,
		classify(machine.ErrNewer):                                      4,
		directory("MEMBER", `{"node":`):                                 3,
		directory("state", ""):                                          3,
		directory("MEMBER", `{"node":"c2","cluster":"A","shards":[1]}`): 4,
	} {
		got := 1
		var coded interface{ ExitCode() int }
		if errors.As(err, &coded) {
			got = coded.ExitCode()
		}
		if got != want {
			t.Errorf("%v: exit code %d, want %d", err, got, want)
		}
	}
}
