package serve

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// Names in the data directory.
const (
	machineFile = cli.MachineFile
	machineKey  = "machine.key"
	keysDir     = "keys"
	certsDir    = "certs"
	coreDir     = "core"
	rulesDir    = "rules"
	acmeDir     = "acme"
)

// A stage says what a first start still has to do.
type stage string

const (
	stageDone      stage = ""
	stageFounding  stage = "founding"
	stageJoining   stage = "joining"
	stageImporting stage = "importing"
)

// A machine is the content of machineFile.
type machine struct {
	Name    string   `json:"name"`
	Region  string   `json:"region"`
	Role    pki.Role `json:"role"`
	Stage   stage    `json:"stage,omitempty"`
	Token   string   `json:"token,omitempty"`   // id of the token that it has joined with
	Cluster string   `json:"cluster,omitempty"` // id of the cluster that it has joined
	Peers   []string `json:"peers,omitempty"`   // addresses of the other core nodes

	Import string `json:"import,omitempty"` // Config.importID of the restore or adoption that its data comes from

	dir            string
	createsCluster bool // this is a first start that joins no cluster
}

func (m machine) path(name string) string    { return filepath.Join(m.dir, name) }
func (m machine) keyPath(name string) string { return filepath.Join(m.dir, keysDir, name) }

func (m machine) certificateDir(role pki.Role) string {
	if role == pki.Operator {
		return m.path(stack.OperatorDir)
	}
	return filepath.Join(m.dir, certsDir, string(role))
}

func (m machine) hasCoreData() bool {
	return stack.Exists(filepath.Join(m.path(coreDir), datadir.MemberFile))
}

// checkCluster returns an error if an edge machine has reached another cluster than it joined. Core accepts its
// certificate after a restore, but would never renew it.
func (m machine) checkCluster(reached string) error {
	if m.Role != pki.Edge || m.Cluster == "" || reached == "" || reached == m.Cluster {
		return nil
	}
	return notInRestoredCluster(m.dir, m.Role)
}

func notInRestoredCluster(dir string, role pki.Role) error {
	return enroll.Rejection("the cluster was restored, so this machine is not a member; move " + dir + " away, and join again with a token from barrage serve invite --role " + string(role))
}

func (m machine) save() error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	return durable.Write(m.path(machineFile), 0o600, text, []byte("\n"))
}

func readMachine(dir string) (machine, error) {
	m := machine{dir: dir}
	text, err := os.ReadFile(m.path(machineFile))
	if err != nil {
		return m, err
	}

	err = json.Unmarshal(text, &m)
	knownRole := m.Role == pki.Core || m.Role == pki.Edge
	knownName := m.Name != "" || m.Stage == stageFounding // barrage serve init does not know it
	if err != nil || !knownName || !knownRole {
		return m, fmt.Errorf(`%s is damaged; write it again, as in {"name": "chat.example.com", "role": "core"}`, m.path(machineFile))
	}
	return m, nil
}

// newMachine returns the machine of an empty directory.
func (c Config) newMachine() machine {
	m := machine{Name: c.initialName(), Region: cmp.Or(c.Region, "local"), Role: pki.Core, dir: c.dir()}
	if t, err := enroll.ParseToken(c.Join); err == nil {
		m.Role = t.Role
		m.Stage = stageJoining
		m.Token = t.ID
		m.Cluster = t.Cluster
		m.Peers = t.Cores
	} else if c.imports() {
		m.Stage = stageImporting
		m.Import = c.importID()
	}
	return m
}

// machine returns the machine as this configuration starts it, or why they do not fit together. It changes no file.
func (c Config) machine() (machine, error) {
	fresh := c.newMachine()
	fresh.Stage = cmp.Or(fresh.Stage, stageFounding)
	fresh.createsCluster = fresh.Stage != stageJoining

	m, err := readMachine(c.dir())
	if errors.Is(err, fs.ErrNotExist) {
		hasData := stack.Exists(m.path(stack.OperatorDir)) || stack.Exists(m.path(datadir.MemberFile)) || m.hasCoreData()
		if hasData {
			return m, fmt.Errorf("%s has data, but no %s; name an empty directory with --data, and copy this data with --adopt (barrage dev) or --restore (a core node)", m.dir, machineFile)
		}
		if fresh.createsCluster && !c.Bootstrap {
			return m, errNoBootstrap(m.dir)
		}
		return fresh, nil
	}
	if err != nil {
		return m, err
	}

	// A first start that was interrupted needs the same flags. It begins again if core has no data yet.
	switch {
	case m.Stage == stageJoining && c.Join == "":
		return m, fmt.Errorf("this machine has not finished joining; start it with --join again, or delete %s to create a new cluster", m.dir)
	case m.Stage == stageImporting && !c.imports():
		return m, fmt.Errorf("the copy of the data is not finished; start with --adopt or --restore again, or move %s away to create an empty cluster", m.dir)
	case m.Stage != stageDone && !m.hasCoreData():
		fresh.Region = cmp.Or(c.Region, m.Region)
		return fresh, nil
	}

	// The flags must agree with what the directory already contains.
	switch {
	case c.Name != "" && c.Name != m.Name:
		return m, fmt.Errorf("%s belongs to the machine %s, whose name cannot change; remove name", m.dir, m.Name)
	case c.Join != "" && fresh.Token != m.Token:
		return m, fmt.Errorf("%s already belongs to a cluster; remove join, or stop using that cluster and move the directory away", m.dir)
	case c.imports() && m.Stage == stageDone && m.hasCoreData() && m.Import == fresh.Import:
		// A container repeats its command line at every start. See parts.warnings.
	case c.imports() && m.Stage != stageImporting && (m.hasCoreData() || m.Role == pki.Edge):
		return m, fmt.Errorf("%s already has data; start without --adopt and --restore, or move %s away to replace the data", m.dir, m.path(coreDir))
	case c.imports():
		m.Stage = stageImporting
		m.Peers = nil
		m.Import = fresh.Import
	case m.Role == pki.Core && !m.hasCoreData() && len(m.Peers) == 0:
		return m, fmt.Errorf("%s has no data, and the cluster has no other machine; put it back, or start with --restore BACKUP", m.path(coreDir))
	}

	m.Region = cmp.Or(c.Region, m.Region, fresh.Region)
	return m, nil
}
