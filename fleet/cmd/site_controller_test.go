package cmd

import (
	"bytes"
	"context"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
)

// mount writes the entries of a Secret into a new directory.
func (s *site) mount(id string, entries ...string) string {
	dir := s.t.TempDir()
	for _, entry := range entries {
		gittest.Write(s.t, dir, entry, s.secret(id, entry))
	}
	return dir
}

// startController runs the real controller with nothing but the Secrets of its cluster.
func (s *site) startController(cluster string) {
	s.stopController()
	config, err := clientcmd.Load([]byte(s.secret(cluster+"/barrage/controller-kubeconfig", "kubeconfig")))
	if err != nil || config.Clusters[cluster] == nil {
		s.t.Errorf("the controller has no kubeconfig: %v", err)
		return
	}

	// In its own cluster, it would use its pod's address and token.
	admin, _ := clientcmd.LoadFromFile(s.kubeconfig) // the command has read it
	config.Clusters[cluster] = admin.Clusters[cluster]
	config.AuthInfos[cluster].TokenFile = ""
	config.AuthInfos[cluster].Token = "pod-token"
	config.CurrentContext = cluster
	text, _ := clientcmd.Write(*config)
	kubeconfig := gittest.Write(s.t, s.t.TempDir(), "kubeconfig", string(text))

	args := []string{
		"controller", "--cluster", cluster, "--repo", s.gitURL, "--branch", "rendered", "--source-branch", "main", "--every", "500ms", "--unchecked",
		"--kubeconfig", kubeconfig, "--lease-kubeconfig", kubeconfig, "--lease-namespace", "barrage",
		"--git-credentials", s.mount(cluster+"/barrage/controller-git", "username", "password"),
	}
	if s.secret(cluster+"/barrage/controller-signer", "signer") != "" {
		args = append(args, "--sign", s.mount(cluster+"/barrage/controller-signer", "signer")+"/signer", "--signers", s.mount(cluster+"/barrage/controller-signers", "signer.pub"))
	}

	ctx, cancel := context.WithCancel(s.t.Context())
	var process sync.WaitGroup
	process.Go(func() {
		if err := Command().Run(ctx, args, s.t.Output(), s.t.Output()); err != nil && ctx.Err() == nil {
			s.t.Errorf("the controller has ended: %v", err)
		}
	})
	s.controllerCancel = func() { cancel(); process.Wait() }
}

func (s *site) stopController() {
	if s.controllerCancel != nil {
		s.controllerCancel()
	}
	s.controllerCancel = nil
	for _, c := range s.clusters {
		c.Delete("*/leases/*")
	}
}

// addLeader adds a controller's pod that holds the Lease, but runs no process. report is its JSON, or empty.
func (s *site) addLeader(pod, report string) {
	s.clusters["eu-1"].Put("barrage/pods/"+pod, newPod("controller", true))
	s.clusters["eu-1"].Put("barrage/leases/controller", fields{
		"metadata": fields{"annotations": fields{controller.ReportAnnotation: report}},
		"spec":     fields{"holderIdentity": pod, "renewTime": time.Now().Add(time.Hour).Format(time.RFC3339)},
	})
}

// A kubelet is the output of bootstrap. It starts the controller, with the present Secrets, when the command waits for that.
type kubelet struct {
	bytes.Buffer
	site      *site
	home      string
	started   bool
	interrupt func() // it is called at a line with site.interruptAt
}

func (k *kubelet) Write(line []byte) (int, error) {
	waitsForController := bytes.HasPrefix(line, []byte("waiting: no controller")) || bytes.HasPrefix(line, []byte("waiting: the controller cannot")) ||
		bytes.HasPrefix(line, []byte("waiting: the controller has not read"))
	if waitsForController && !k.started {
		k.started = true
		k.site.startController(k.home)
	}

	if text := k.site.interruptAt; text != "" && bytes.Contains(line, []byte(text)) {
		k.interrupt()
	}
	return k.Buffer.Write(line)
}
