package helm

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// patience bounds every wait. It is far above what any step needs.
const patience = 4 * time.Minute

// docker runs a command of Docker, and returns its standard output.
func docker(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return output(exec.CommandContext(ctx, "docker", args...))
}

// output runs a command, and returns its standard output.
func output(cmd *exec.Cmd) (string, error) {
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", cmd.Args[0], cmd.Args[1], err, &complaint)
	}
	return strings.TrimSpace(string(out)), err
}

// A pod is one start of a pod's template, under Docker or as a process, handled as the kubelet would.
type pod struct {
	t        *testing.T
	cluster  *cluster
	name     string
	id       string // of its container
	ip       netip.Addr
	template corev1.PodTemplateSpec // with one container
	volumes  map[string]string      // directories by name
	objects  objects                // of the cluster, at the last sync
	process  *process               // nil under Docker, and before the start

	ready      atomic.Bool // it is in the clients' service
	stopProbes func()      // returns when no probe runs any more
}

func (p *pod) container() corev1.Container { return p.template.Spec.Containers[0] }

func (p *pod) addr(port string) string {
	for _, known := range p.container().Ports {
		if known.Name == port {
			return fmt.Sprintf("%s:%d", p.ip, known.ContainerPort)
		}
	}
	panic("no port " + port)
}

// sync writes the pod's volumes from the objects of the cluster.
func (p *pod) sync(list objects) error {
	p.objects = list
	group := int(*p.template.Spec.SecurityContext.FSGroup)
	var errs []error
	for _, dir := range p.volumes {
		errs = append(errs, makeVolume(dir, group))
	}
	for _, v := range p.template.Spec.Volumes {
		if v.EmptyDir == nil && v.PersistentVolumeClaim == nil {
			errs = append(errs, project(p.volumes[v.Name], group, sourcesOf(v), list), writeFields(p.volumes[v.Name], v, p.fields()))
		}
	}
	return errors.Join(errs...)
}

func (p *pod) fields() map[string]string {
	return podFields(p.name, p.ip.String(), p.template.ObjectMeta)
}

// flags returns the end of `docker run` for a container of the pod.
func (p *pod) flags(c corev1.Container) []string {
	security := p.template.Spec.SecurityContext
	memory := fmt.Sprint(c.Resources.Limits.Memory().Value())
	flags := []string{
		"--pull=never", "--no-healthcheck", "--hostname=" + p.name, "--memory=" + memory, "--memory-swap=" + memory,
		fmt.Sprint("--group-add=", *security.FSGroup),
		fmt.Sprint("--read-only=", *c.SecurityContext.ReadOnlyRootFilesystem),
		fmt.Sprint("--security-opt=no-new-privileges=", !*c.SecurityContext.AllowPrivilegeEscalation),
	}
	if security.RunAsUser != nil {
		flags = append(flags, fmt.Sprintf("--user=%d:%d", *security.RunAsUser, *security.RunAsGroup))
	}
	for _, capability := range c.SecurityContext.Capabilities.Drop {
		flags = append(flags, "--cap-drop="+string(capability))
	}
	for _, m := range c.VolumeMounts {
		from := must(filepath.EvalSymlinks(filepath.Join(p.volumes[m.Name], m.SubPath)))
		flags = append(flags, fmt.Sprintf("--mount=type=bind,src=%s,dst=%s,readonly=%v", from, m.MountPath, m.ReadOnly))
	}
	variables, args := commandOf(c, p.fields(), p.objects)
	for _, variable := range variables {
		flags = append(flags, "--env="+variable)
	}
	return append(append(flags, c.Image), args...)
}

// start runs the init containers, then the container and its probes.
func (p *pod) start(network string, names []string) error {
	start := func() error { return p.startContainer(network, names) }
	if p.cluster.usesProcesses() {
		start = p.startProcess
	}
	if err := start(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var probes sync.WaitGroup
	p.stopProbes = func() { cancel(); probes.Wait() }
	probes.Go(func() { p.probe(ctx) })
	probes.Go(func() {
		if code := p.wait(ctx); ctx.Err() == nil {
			p.t.Errorf("%s exited by itself, with %s", p.name, code)
		}
	})
	return nil
}

// wait returns the container's exit code, or an empty string if ctx ends first.
func (p *pod) wait(ctx context.Context) string {
	if p.process == nil {
		code, _ := exec.CommandContext(ctx, "docker", "wait", p.id).Output()
		return string(code)
	}
	select {
	case <-p.process.ended:
		return p.process.cmd.ProcessState.String()
	case <-ctx.Done():
		return ""
	}
}

func (p *pod) startContainer(network string, names []string) error {
	for _, c := range p.template.Spec.InitContainers {
		if _, err := docker(append([]string{"run", "--rm", "--network=none"}, p.flags(c)...)...); err != nil {
			return err
		}
	}
	args := []string{"run", "--detach", "--name=" + p.id, "--network=" + network, "--ip=" + p.ip.String()}
	for _, name := range names {
		args = append(args, "--network-alias="+name)
	}
	_, err := docker(append(args, p.flags(p.container())...)...)
	return err
}

// probe runs the probes until ctx ends. It is an error if the kubelet would restart the container, or would take
// a pod that was ready out of the service.
func (p *pod) probe(ctx context.Context) {
	c := p.container()
	if c.StartupProbe != nil {
		p.repeat(ctx, c.StartupProbe, func(err error) bool {
			if err != nil {
				p.t.Errorf("%s does not start: %v", p.name, err)
			}
			return false
		})
	}
	var alive sync.WaitGroup
	defer alive.Wait()
	alive.Go(func() {
		p.repeat(ctx, c.LivenessProbe, func(err error) bool {
			if err != nil {
				p.t.Errorf("%s would be restarted: %v", p.name, err)
			}
			return err == nil
		})
	})
	p.repeat(ctx, c.ReadinessProbe, func(err error) bool {
		if p.ready.Swap(err == nil) && err != nil {
			p.t.Errorf("%s left the service: %v", p.name, err)
		}
		return true
	})
}

// repeat runs a probe while verdict returns true. A verdict is a success, or failureThreshold failures in a row.
func (p *pod) repeat(ctx context.Context, probe *corev1.Probe, verdict func(error) bool) {
	client := &http.Client{
		Timeout:   time.Duration(cmp.Or(probe.TimeoutSeconds, 1)) * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, // as the kubelet
	}
	get := probe.HTTPGet
	url := strings.ToLower(string(cmp.Or(get.Scheme, corev1.URISchemeHTTP))) + "://" + p.addr(get.Port.StrVal) + get.Path
	tick := time.NewTicker(time.Duration(cmp.Or(probe.PeriodSeconds, 10)) * time.Second)
	defer tick.Stop()
	for failures := int32(0); ; {
		_, err := fetch(client, must(http.NewRequestWithContext(ctx, http.MethodGet, url, nil)))
		if failures++; err == nil {
			failures = 0
		}
		if ctx.Err() != nil || (err == nil || failures >= cmp.Or(probe.FailureThreshold, 3)) && !verdict(err) {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// fetch returns the body of an answer, or an error unless its status is 200.
func fetch(client *http.Client, req *http.Request) ([]byte, error) {
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", req.URL, res.Status, body)
	}
	return body, err
}

// terminate ends the pod as its deletion does, and wants the container to exit 0 within the grace period.
func (p *pod) terminate() error {
	p.stopProbes()
	p.ready.Store(false)
	hook := p.container().Lifecycle.PreStop.Sleep.Seconds
	time.Sleep(time.Duration(hook) * time.Second)
	grace := *p.template.Spec.TerminationGracePeriodSeconds - hook
	if p.process != nil {
		return p.process.stop(time.Duration(grace) * time.Second)
	}
	_, err := docker("stop", "-t", fmt.Sprint(grace), p.id)
	if code, _ := docker("inspect", "--format={{.State.ExitCode}}", p.id); err == nil && code != "0" {
		err = fmt.Errorf("%s exited with %s", p.name, code)
	}
	return err
}

// kill ends the pod as the loss of its machine does.
func (p *pod) kill() error {
	p.stopProbes()
	p.ready.Store(false)
	if p.process != nil {
		p.process.kill()
		return nil
	}
	_, err := docker("kill", p.id)
	return err
}

// remove removes the container, and shows its log if the test has failed.
func (p *pod) remove() {
	p.stopProbes()
	if p.process != nil {
		p.process.kill()
		if p.t.Failed() {
			p.t.Logf("log of %s at %s:\n%s", p.name, p.ip, &p.process.log)
		}
	}
	if p.cluster.usesProcesses() {
		return
	}
	if p.t.Failed() {
		log := exec.Command("docker", "logs", "--tail=40", p.id)
		log.Stdout, log.Stderr = os.Stdout, os.Stdout
		fmt.Printf("--- log of %s at %s\n", p.name, p.ip)
		_ = log.Run() // the container may not have been made
	}
	if _, err := docker("rm", "--force", "--volumes", p.id); err != nil {
		p.t.Error(err)
	}
}
