package helm

import (
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

var image = flag.String("image", "", "run the chart's containers under Docker, with this image of weir (REPOSITORY:TAG)")

// A cluster stands in for the API server, the StatefulSet's controller and the DNS of Kubernetes. Its pods are in an
// internal network of their own, and no address is used twice.
type cluster struct {
	t       *testing.T
	network string
	dir     string
	values  []string // over a file of testdata; later ones win
	file    string
	own     objects // what the user or cert-manager has made, and the Secrets of the first install
	release objects
	seeds   string // the file that lists the pods' addresses, if they are processes; empty under Docker

	mu     sync.Mutex
	lastIP netip.Addr   // guarded by mu
	pods   map[int]*pod // guarded by mu: by ordinal
}

func newCluster(t *testing.T, file string) *cluster {
	if *image == "" {
		t.Skip("needs Docker and an image: make helm-docker")
	}
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Fatal("run this as root on Linux: it gives volumes to the pods' group, and dials their addresses")
	}
	colon := strings.LastIndex(*image, ":")
	c := &cluster{
		t: t, network: "weir-chart-" + strings.ToLower(rand.Text()[:8]), dir: t.TempDir(), file: file, pods: map[int]*pod{},
		values: []string{fmt.Sprintf("image: {repository: %q, tag: %q}", (*image)[:max(colon, 0)], (*image)[colon+1:])},
	}
	// Docker picks a free subnet, but takes addresses from its user only in a subnet that the user has named.
	c.docker("network", "create", "--internal", c.network)
	subnet := c.docker("network", "inspect", "--format={{(index .IPAM.Config 0).Subnet}}", c.network)
	c.docker("network", "rm", c.network)
	c.docker("network", "create", "--internal", "--subnet="+subnet, c.network)
	t.Cleanup(func() { c.docker("network", "rm", c.network) })
	c.lastIP = netip.MustParsePrefix(subnet).Addr().Next() // the gateway
	return c
}

func (c *cluster) docker(args ...string) string {
	c.t.Helper()
	return c.must(docker(args...))
}

func (c *cluster) must(out string, err error) string {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c *cluster) objects() objects { return slices.Concat(c.own, c.release) }

func (c *cluster) set() *appsv1.StatefulSet { return only[*appsv1.StatefulSet](c.t, c.release) }

func (c *cluster) pod(ordinal int) *pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pods[ordinal]
}

// running returns the pods by their ordinals, which have no gaps between two steps of a test.
func (c *cluster) running() (pods []*pod) {
	for i := 0; c.pod(i) != nil; i++ {
		pods = append(pods, c.pod(i))
	}
	return pods
}

// endpoints returns the pods of the clients' service.
func (c *cluster) endpoints() (ready []*pod) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.pods {
		if p.ready.Load() {
			ready = append(ready, p)
		}
	}
	return ready
}

// newPod returns a pod at a new address, which is removed when the test ends.
func (c *cluster) newPod(name string, template corev1.PodTemplateSpec) *pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastIP = c.lastIP.Next()
	p := &pod{
		t: c.t, cluster: c, name: name, id: c.network + "-" + c.lastIP.String(), ip: c.lastIP, template: template,
		volumes: map[string]string{}, stopProbes: func() {},
	}
	for _, v := range template.Spec.Volumes {
		p.volumes[v.Name] = filepath.Join(c.dir, p.id, v.Name)
	}
	c.t.Cleanup(p.remove)
	return p
}

// create starts the pod of an ordinal, with the claims that it had before.
func (c *cluster) create(ordinal int) error {
	set := c.set()
	p := c.newPod(fmt.Sprintf("%s-%d", set.Name, ordinal), set.Spec.Template)
	for _, claim := range set.Spec.VolumeClaimTemplates {
		p.volumes[claim.Name] = filepath.Join(c.dir, claim.Name+"-"+p.name)
	}
	// Docker's names cannot follow readiness. That is right for the headless service, and close for the other one.
	var names []string
	for _, s := range all[*corev1.Service](c.release) {
		names = append(names, s.Name+"."+s.Namespace+".svc", s.Name+"."+s.Namespace+".svc.cluster.local")
	}
	if err := p.sync(c.objects()); err != nil {
		return err
	}
	c.mu.Lock()
	c.pods[ordinal] = p
	var err error
	if c.usesProcesses() {
		err = c.listSeeds()
	}
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return p.start(c.network, names)
}

// end ends the pod of an ordinal in some way.
func (c *cluster) end(ordinal int, how func(*pod) error) error {
	err := how(c.pod(ordinal))
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pods, ordinal)
	return err
}

// parallel does something for the ordinals from one to below another, all at once.
func (c *cluster) parallel(from, to int, do func(ordinal int) error) {
	c.t.Helper()
	errs := make([]error, max(from, to))
	var wg sync.WaitGroup
	for i := from; i < to; i++ {
		wg.Go(func() { errs[i] = do(i) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// upgrade is `helm upgrade --install --reuse-values --wait`. replaced is called for each pod of a rolling update,
// at the moment when the controller would go on to the next.
func (c *cluster) upgrade(change string, replaced ...func(*pod)) {
	c.t.Helper()
	began := time.Now()
	c.values = append(c.values, change)
	c.release = rendered(c.t, valuesOf(c.file, c.values...))
	for _, made := range all[*corev1.Secret](c.release) {
		if named[*corev1.Secret](c.own, made.Name) == nil {
			c.own = append(c.own, made)
		}
	}
	set := c.set().Spec
	have, want := len(c.running()), int(*set.Replicas)
	c.parallel(0, have, func(i int) error { return c.pod(i).sync(c.objects()) })
	c.parallel(have, want, c.create)
	c.parallel(want, have, func(i int) error { return c.end(i, (*pod).terminate) })
	c.awaitReady(c.running()...)
	for i := want - 1; i >= 0; i-- {
		if reflect.DeepEqual(c.pod(i).template, set.Template) {
			continue
		}
		if err := errors.Join(c.end(i, (*pod).terminate), c.create(i)); err != nil {
			c.t.Fatal(err)
		}
		c.awaitReady(c.pod(i))
		for _, f := range replaced {
			f(c.pod(i))
		}
	}
	c.t.Logf("%.0f s for %.40q", time.Since(began).Seconds(), strings.TrimSpace(change))
}

func (c *cluster) awaitReady(pods ...*pod) {
	c.t.Helper()
	c.eventually(func() error {
		for _, p := range pods {
			if !p.ready.Load() {
				return fmt.Errorf("%s is not ready", p.name)
			}
		}
		return nil
	})
}

// eventually waits until check returns nil. It ends the test if that takes too long, or something else has failed.
func (c *cluster) eventually(check func() error) {
	c.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); ; <-tick.C {
		err := check()
		if err == nil {
			return
		}
		if c.t.Failed() || time.Now().After(end) {
			c.t.Fatal(err)
		}
	}
}
