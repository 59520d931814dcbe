package helm

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// processClusters counts the clusters of processes, so that each has its own addresses.
var processClusters atomic.Int32

// newProcessCluster returns a cluster that needs no engine: each container is a process of bin/weir at a loopback
// address of its own. Users, capabilities, memory limits and read-only mounts do not apply.
func newProcessCluster(t *testing.T, file string) *cluster {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux, which has all of 127.0.0.0/8")
	}
	t.Parallel()
	c := &cluster{t: t, network: "weir-chart", dir: t.TempDir(), file: file, pods: map[int]*pod{}}
	c.seeds = filepath.Join(c.dir, "seeds")
	c.lastIP = netip.AddrFrom4([4]byte{127, byte(64 + processClusters.Add(1)%64), byte(os.Getpid()), 1})
	return c
}

// usesProcesses reports whether the cluster runs its containers as processes.
func (c *cluster) usesProcesses() bool { return c.seeds != "" }

// listSeeds writes the file that stands for the name of the headless service. It needs mu held.
func (c *cluster) listSeeds() error {
	var seeds []byte
	for _, p := range c.pods {
		seeds = fmt.Appendln(seeds, p.addr("gossip-tcp"))
	}
	return errors.Join(os.WriteFile(c.seeds+".new", seeds, 0o600), os.Rename(c.seeds+".new", c.seeds))
}

// ownPort matches the end of a flag or variable that names a port of the pod itself.
var ownPort = regexp.MustCompile(`(=|=http://)(?:127\.0\.0\.1)?(:\d+)$`)

// command returns the process for a container of the pod. It runs args if there are any, as kubectl exec does.
func (p *pod) command(ctx context.Context, c corev1.Container, args ...string) (*exec.Cmd, error) {
	env, own := commandOf(c, p.fields(), p.objects)
	if len(args) == 0 {
		args = own
	}
	service, serverName := release+"."+namespace+".svc", "localhost"
	for _, texts := range [][]string{env, args} {
		for i, text := range texts {
			switch {
			case strings.HasPrefix(text, "WEIR_JOIN="):
				texts[i] = "WEIR_JOIN=file:" + p.cluster.seeds
			case strings.HasPrefix(text, "--addr="+service+":"):
				texts[i], serverName = strings.Replace(text, service, p.cluster.pod(0).ip.String(), 1), service
			default:
				texts[i] = ownPort.ReplaceAllString(text, "${1}"+p.ip.String()+"$2")
			}
		}
	}
	env = append(env, "WEIR_TLS_SERVER_NAME="+serverName)
	return localCommand(ctx, c.VolumeMounts, p.volumes, env, args)
}

// runProcess runs a container of the pod to its end, and returns its standard output.
func (p *pod) runProcess(c corev1.Container, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	cmd, err := p.command(ctx, c, args...)
	if err != nil {
		return "", err
	}
	return output(cmd)
}

// A process is the running container of a pod without an engine.
type process struct {
	cmd   *exec.Cmd
	log   strings.Builder // may be read once ended is closed
	ended chan struct{}
}

// startProcess runs the init containers, and starts the container. Its process is killed when the test ends.
func (p *pod) startProcess() error {
	for _, c := range p.template.Spec.InitContainers {
		if _, err := p.runProcess(c); err != nil {
			return err
		}
	}
	cmd, err := p.command(context.Background(), p.container())
	if err != nil {
		return err
	}
	started := &process{cmd: cmd, ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &started.log, &started.log
	if err := cmd.Start(); err != nil {
		return err
	}
	p.process = started
	go func() {
		defer close(started.ended)
		_ = cmd.Wait() // ProcessState has the result
	}()
	return nil
}

// stop is `docker stop`, and returns an error unless the process exits with 0.
func (p *process) stop(grace time.Duration) error {
	late := time.AfterFunc(grace, p.kill)
	defer late.Stop()
	err := p.cmd.Process.Signal(syscall.SIGTERM)
	<-p.ended
	if err == nil && !p.cmd.ProcessState.Success() {
		return fmt.Errorf("after SIGTERM: %v", p.cmd.ProcessState)
	}
	return err
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// exec runs weir in the container of a pod with some more variables, as kubectl exec does.
func (c *cluster) exec(p *pod, env []corev1.EnvVar, args ...string) string {
	c.t.Helper()
	if !c.usesProcesses() {
		flags := []string{"exec"}
		for _, e := range env {
			flags = append(flags, "--env="+e.Name+"="+e.Value)
		}
		return c.docker(slices.Concat(flags, []string{p.id, "/weir"}, args)...)
	}
	container := p.container()
	container.Env = slices.Concat(container.Env, env)
	return c.must(p.runProcess(container, args...))
}

// startBeside runs weir as a second container of a pod, until the test ends.
func (c *cluster) startBeside(p *pod, args ...string) {
	c.t.Helper()
	if !c.usesProcesses() {
		id := c.docker(append([]string{"run", "--detach", "--no-healthcheck", "--network=container:" + p.id, *image}, args...)...)
		c.t.Cleanup(func() { c.docker("rm", "--force", "--volumes", id) })
		return
	}
	cmd := must(p.command(c.t.Context(), corev1.Container{}, args...))
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
}

// Whole updates and scaling take minutes on the real clock. The tests TestFleetOfPods… of internal/test/fleet run them in virtual time.
func TestProcessesDefaults(t *testing.T) {
	c := newProcessCluster(t, "plain")
	c.upgrade(counted)
	cl := c.connect("weir-ca")
	cl.wantKeyRequired()
	cl.during(func() {
		cl.awaitMembers(3)
		if err := errors.Join(c.end(2, (*pod).terminate), c.create(2)); err != nil {
			t.Fatal(err)
		}
		c.awaitReady(c.pod(2))
	})
}

func TestProcessesOwnSecrets(t *testing.T)  { testOwnSecrets(t, newProcessCluster(t, "secrets")) }
func TestProcessesCertManager(t *testing.T) { testCertManager(t, newProcessCluster(t, "cert-manager")) }
func TestProcessesSidecar(t *testing.T)     { testSidecar(t, newProcessCluster(t, "plain")) }
func TestProcessesJobs(t *testing.T)        { testJobs(t, newProcessCluster(t, "plain")) }
