package helm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// weirPath is where `make build` puts the binary, which stands for the image.
var weirPath = must(filepath.Abs("../../bin/weir"))

// A site is a namespace with Pod Security "restricted", and a user who has one version of Helm. It runs the commands of
// the pods that the controllers make. A node's pod is ready if `weir serve --check` passes with its volumes and variables.
type site struct {
	*controlPlane
	t         *testing.T
	namespace string
	// dir is the user's folder. It has the claims too.
	dir string
	env []string

	mu     sync.Mutex
	jobLog string // guarded by mu: of the last Job
}

func (p *controlPlane) newSite(t *testing.T, namespace, helmDir string) *site {
	s := &site{controlPlane: p, t: t, namespace: namespace, dir: t.TempDir()}
	s.env = []string{"HOME=" + s.dir, "KUBECONFIG=" + p.kubeconfig, "PATH=" + helmDir + ":" + kubernetesDir + ":/usr/bin:/bin"}
	if err := os.Symlink(must(filepath.Abs("..")), filepath.Join(s.dir, "deploy")); err != nil {
		t.Fatal(err)
	}
	meta := metav1.ObjectMeta{Name: namespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}
	must(p.core.Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{}))
	await(t, func() error {
		_, err := p.core.ServiceAccounts(namespace).Get(t.Context(), "default", metav1.GetOptions{})
		return err
	})
	var running sync.WaitGroup
	running.Go(s.runPods)
	t.Cleanup(running.Wait)
	return s
}

// try runs a command of the user's shell.
func (s *site) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, append(s.env, "NS="+s.namespace), time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s%s", script, err, out, s.lastJobLog())
	}
	return out
}

func (s *site) write(name, text string) {
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) lastJobLog() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobLog
}

// runPods gives each pending pod the status that its commands earn, until the test ends.
func (s *site) runPods() {
	ctx, pods := s.t.Context(), s.core.Pods(s.namespace)
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		pending, err := pods.List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
		if err != nil {
			continue
		}
		for _, pod := range pending.Items {
			pod.Status = s.statusOf(&pod)
			pod.ResourceVersion = ""
			_, _ = pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{}) // it may have been deleted
		}
	}
}

func (s *site) statusOf(pod *corev1.Pod) corev1.PodStatus {
	status, err := pod.Status, s.start(pod)
	if pod.Spec.RestartPolicy != corev1.RestartPolicyNever {
		ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}
		if err != nil {
			ready.Status, ready.Message = corev1.ConditionFalse, err.Error()
		}
		status.Phase, status.Conditions = corev1.PodRunning, []corev1.PodCondition{ready}
		return status
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Phase, s.jobLog = corev1.PodSucceeded, ""
	if err != nil {
		status.Phase, s.jobLog = corev1.PodFailed, err.Error()
	}
	return status
}

// objects returns the Secrets and ConfigMaps of the namespace.
func (s *site) objects() (list objects, _ error) {
	secrets, err := s.core.Secrets(s.namespace).List(s.t.Context(), metav1.ListOptions{LabelSelector: "owner!=helm"})
	configs, other := s.core.ConfigMaps(s.namespace).List(s.t.Context(), metav1.ListOptions{})
	if err := errors.Join(err, other); err != nil {
		return nil, err
	}
	for i := range secrets.Items {
		list = append(list, &secrets.Items[i])
	}
	for i := range configs.Items {
		list = append(list, &configs.Items[i])
	}
	return list, nil
}

// start runs the containers of a pod with what the cluster has now. The error has the log of the one that failed.
func (s *site) start(pod *corev1.Pod) error {
	list, err := s.objects()
	if err != nil {
		return err
	}
	root, fields := must(os.MkdirTemp(s.dir, "pod")), podFields(pod.Name, "127.0.0.1", pod.ObjectMeta)
	volumes := map[string]string{}
	for _, v := range pod.Spec.Volumes {
		dir := filepath.Join(root, v.Name)
		if v.PersistentVolumeClaim != nil {
			dir = filepath.Join(s.dir, v.PersistentVolumeClaim.ClaimName)
		}
		volumes[v.Name] = dir
		err = errors.Join(err, os.MkdirAll(dir, 0o700), writeFields(dir, v, fields))
		for _, source := range sourcesOf(v) {
			files, missing := source.files(list)
			err = errors.Join(err, missing)
			for name, text := range files {
				err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600))
			}
		}
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if err == nil {
			env, args := commandOf(c, fields, list)
			err = s.runContainer(c.VolumeMounts, volumes, env, args)
		}
	}
	return err
}

// runContainer runs the command of a container. A node only tests its settings.
func (s *site) runContainer(mounts []corev1.VolumeMount, volumes map[string]string, env, args []string) error {
	if slices.Equal(args, []string{"serve"}) {
		args = append(args, "--check")
	}
	cmd, err := localCommand(s.t.Context(), mounts, volumes, env, args)
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// localCommand returns weir's command with the paths of a container's mounts replaced by the folders of their volumes.
func localCommand(ctx context.Context, mounts []corev1.VolumeMount, volumes map[string]string, env, args []string) (*exec.Cmd, error) {
	var pairs []string
	for _, m := range mounts {
		if m.SubPath == "" {
			pairs = append(pairs, "="+m.MountPath, "="+volumes[m.Name], "file:"+m.MountPath, "file:"+volumes[m.Name])
			continue
		}
		inside := strings.NewReplacer(pairs...).Replace("=" + m.MountPath)[1:]
		file, err := filepath.EvalSymlinks(filepath.Join(volumes[m.Name], m.SubPath))
		if err != nil {
			return nil, err
		}
		if err := os.Link(file, inside); err != nil {
			return nil, err
		}
	}
	paths := strings.NewReplacer(pairs...)
	for _, texts := range [][]string{env, args} {
		for i := range texts {
			texts[i] = paths.Replace(texts[i])
		}
	}
	cmd := exec.CommandContext(ctx, weirPath, args...)
	cmd.Env = env
	return cmd, nil
}

// nodes returns the pods of the StatefulSet.
func (s *site) nodes() []corev1.Pod {
	return must(s.core.Pods(s.namespace).List(s.t.Context(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=weir"})).Items
}

// canRestart expects that some pods could start again.
func (s *site) canRestart(pods []corev1.Pod) {
	s.t.Helper()
	for i := range pods {
		if err := s.start(&pods[i]); err != nil {
			s.t.Errorf("%s cannot start again: %v", pods[i].Name, err)
		}
	}
}
