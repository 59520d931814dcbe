package helm

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// jobValues returns the values that render a Job.
func jobValues(task, pod string) string {
	return "job: {task: " + task + ", pod: " + pod + ", backupClaim: backups, backup: monday, keySecret: admin}"
}

func TestJobsRender(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"everything", "insecure", "secrets"} {
		for _, task := range []string{"save", "restore", "inspect", "recover"} {
			list := rendered(t, valuesOf(file, jobValues(task, "0")))
			job, set := only[*batchv1.Job](t, list), only[*appsv1.StatefulSet](t, list)
			checkPod(t, nil, job.Spec.Template, nil)
			if labels.SelectorFromSet(set.Spec.Selector.MatchLabels).Matches(labels.Set(job.Spec.Template.Labels)) {
				t.Errorf("%s: the services would take the pod of %s for a node", file, job.Name)
			}
			if claim := named[*corev1.PersistentVolumeClaim](list, "data-"+set.Name+"-0"); (claim != nil) != (task == "restore") {
				t.Errorf("%s: %s comes with the claim %v", file, job.Name, claim)
			}
		}
	}
	if _, err := render(valuesOf("plain", "job: {task: save}")); err == nil || !strings.Contains(err.Error(), "backupClaim") {
		t.Errorf("a backup without a claim: %v", err)
	}
}

func TestNetworkPolicyAndBudget(t *testing.T) {
	t.Parallel()
	list := rendered(t, valuesOf("everything", "service: {redis: true}", jobValues("save", "0")))
	pod, policy := only[*appsv1.StatefulSet](t, list).Spec.Template, only[*networkingv1.NetworkPolicy](t, list).Spec
	checkSelects(t, "the policy", policy.PodSelector.MatchLabels, pod.Labels)
	checkSelects(t, "the rule for peers", policy.Ingress[0].From[0].PodSelector.MatchLabels, pod.Labels)
	checkSelects(t, "the rule for clients", policy.Ingress[1].From[0].PodSelector.MatchLabels, only[*batchv1.Job](t, list).Spec.Template.Labels)
	var admitted []corev1.ContainerPort
	for _, rule := range policy.Ingress {
		for _, p := range rule.Ports {
			admitted = append(admitted, portOf(pod.Spec, *p.Port))
		}
	}
	for _, port := range pod.Spec.Containers[0].Ports {
		if !slices.Contains(admitted, port) {
			t.Errorf("no rule admits the port %s", port.Name)
		}
	}
	if got := only[*policyv1.PodDisruptionBudget](t, list).Spec.UnhealthyPodEvictionPolicy; got == nil || *got != policyv1.AlwaysAllow {
		t.Error("a broken pod blocks the drain of its machine")
	}
}

// runJob renders a Job as docs/kubernetes.md says, runs its container, and returns what that prints.
func (c *cluster) runJob(task, ordinal string) string {
	c.t.Helper()
	values := valuesOf(c.file, slices.Concat(c.values, []string{jobValues(task, ordinal)})...)
	job := only[*batchv1.Job](c.t, rendered(c.t, values))
	p := c.newPod(job.Name, job.Spec.Template)
	for _, v := range job.Spec.Template.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			p.volumes[v.Name] = filepath.Join(c.dir, v.PersistentVolumeClaim.ClaimName)
		}
	}
	if err := p.sync(c.objects()); err != nil {
		c.t.Fatal(err)
	}
	if c.usesProcesses() {
		return c.must(p.runProcess(p.container()))
	}
	return c.docker(append([]string{"run", "--name=" + p.id, "--network=" + c.network, "--ip=" + p.ip.String()}, p.flags(p.container())...)...)
}

func TestDockerJobs(t *testing.T) { testJobs(t, newCluster(t, "plain")) }

// A cluster loses all volumes and is restored, and then loses two of three and is recovered.
func testJobs(t *testing.T, c *cluster) {
	c.own = objects{secret("data-key", map[string][]byte{"data.key": []byte(strings.Repeat("A", 43) + "=\n")})}
	c.values = append(c.values, "dataKeySecret: data-key")
	c.upgrade(counted)
	cl := c.connect("weir-ca")
	c.own = append(c.own, secret("admin", map[string][]byte{"key": []byte(cl.key)}))
	lose := func(pods ...string) {
		c.parallel(0, 3, func(i int) error { return c.end(i, (*pod).kill) })
		var err error
		for _, name := range pods {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.dir, "data-"+name)))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cl.hitAll()
	c.runJob("save", "0")

	lose("weir-0", "weir-1", "weir-2")
	c.runJob("restore", "0")
	c.upgrade("")
	cl.awaitMembers(3)
	cl.hitAll() // the admin's key and the counts are back

	lose("weir-0", "weir-2")
	if out := c.runJob("inspect", "1"); !strings.Contains(out, "weir-1 becomes the only voter") {
		t.Fatalf("the dry run prints %s", out)
	}
	c.runJob("recover", "1")
	c.upgrade("")
	cl.awaitMembers(3)
	if _, err := cl.call(c.pod(2), "/v1/policies/shop", ""); err != nil {
		t.Error(err)
	}
}
