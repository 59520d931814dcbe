package helm

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	certmanagerv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

func TestValuesRender(t *testing.T) {
	t.Parallel()
	for _, file := range must(filepath.Glob("testdata/*.yaml")) {
		name := strings.TrimSuffix(filepath.Base(file), ".yaml")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			helm(t, "lint", "--strict", chartDir, "--values", file)
			list := templated(t, chartDir, "--values", file)
			set := only[*appsv1.StatefulSet](t, list).Spec
			checkPod(t, list, set.Template, set.VolumeClaimTemplates)
			checkSet(t, list, set)
			checkSources(t, list, set.Template.Spec, string(must(os.ReadFile(file))))
			checkMonitor(t, list)
		})
	}
}

func TestExpectedMembersAreThePods(t *testing.T) {
	t.Parallel()
	list := rendered(t, valuesOf("plain", "replicas: 4"))
	name := only[*appsv1.StatefulSet](t, list).Name
	_, ids, _ := strings.Cut(only[*corev1.ConfigMap](t, list).Data["members"], "\n")
	if want := []string{name + "-0", name + "-1", name + "-2", name + "-3"}; !slices.Equal(strings.Fields(ids), want) {
		t.Errorf("the expected members are %q, want %v", ids, want)
	}
}

func checkSelects(t *testing.T, who string, selector, of map[string]string) {
	t.Helper()
	if len(selector) == 0 || !labels.SelectorFromSet(selector).Matches(labels.Set(of)) {
		t.Errorf("%s selects %v, which does not fit %v", who, selector, of)
	}
}

// portOf returns the port of a pod that a name stands for, the zero port if there is none.
func portOf(pod corev1.PodSpec, name intstr.IntOrString) corev1.ContainerPort {
	for _, c := range pod.Containers {
		for _, p := range c.Ports {
			if p.Name == name.StrVal {
				return p
			}
		}
	}
	return corev1.ContainerPort{}
}

func envOf(c corev1.Container) map[string]string {
	env := map[string]string{}
	for _, e := range c.Env {
		env[e.Name] = e.Value
	}
	return env
}

// checkPod holds a pod's mounts, its probes and the services of a list to its volumes, ports and labels.
func checkPod(t *testing.T, list objects, pod corev1.PodTemplateSpec, claims []corev1.PersistentVolumeClaim) {
	t.Helper()
	var volumes, mounted []string
	for _, v := range pod.Spec.Volumes {
		volumes = append(volumes, v.Name)
	}
	for _, c := range claims {
		volumes = append(volumes, c.Name)
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			mounted = append(mounted, m.Name)
		}
		for _, p := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			if p != nil && portOf(pod.Spec, p.HTTPGet.Port).ContainerPort == 0 {
				t.Errorf("a probe of %s asks the unknown port %v", c.Name, p.HTTPGet.Port)
			}
		}
	}
	slices.Sort(volumes)
	slices.Sort(mounted)
	if mounted = slices.Compact(mounted); !slices.Equal(mounted, volumes) {
		t.Errorf("%q are mounted, and the volumes are %q", mounted, volumes)
	}
	for _, s := range all[*corev1.Service](list) {
		checkSelects(t, s.Name, s.Spec.Selector, pod.Labels)
		for _, p := range s.Spec.Ports {
			if to := portOf(pod.Spec, p.TargetPort); to.ContainerPort == 0 || to.Protocol != p.Protocol {
				t.Errorf("port %s of %s leads to %v", p.Name, s.Name, to)
			}
		}
	}
	if links := pod.Spec.EnableServiceLinks; links == nil || *links {
		t.Error("the pod gets the variables of services")
	}
}

// checkSet holds a StatefulSet to what a cluster of weir needs.
func checkSet(t *testing.T, list objects, set appsv1.StatefulSetSpec) {
	t.Helper()
	pod := set.Template
	checkSelects(t, "the set", set.Selector.MatchLabels, pod.Labels)
	checkSelects(t, "the budget", only[*policyv1.PodDisruptionBudget](t, list).Spec.Selector.MatchLabels, pod.Labels)
	for _, c := range pod.Spec.TopologySpreadConstraints {
		checkSelects(t, c.TopologyKey, c.LabelSelector.MatchLabels, pod.Labels)
	}
	if set.PodManagementPolicy != appsv1.ParallelPodManagement || named[*corev1.Service](list, set.ServiceName) == nil {
		t.Errorf("management is %s, and the service %s", set.PodManagementPolicy, set.ServiceName)
	}
	for _, s := range all[*corev1.Service](list) {
		if ofNodes := s.Name == set.ServiceName; s.Spec.PublishNotReadyAddresses != ofNodes || (s.Spec.ClusterIP == "None") != ofNodes {
			t.Errorf("%s: only the nodes' service is to be headless and publish unready pods: %v", s.Name, s.Spec)
		}
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		s := c.SecurityContext
		if !*s.RunAsNonRoot || !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation || s.Capabilities.Drop[0] != "ALL" {
			t.Errorf("%s is not confined: %v", c.Name, s)
		}
	}
	weir := pod.Spec.Containers[0]
	for name, value := range envOf(weir) {
		within := func(m corev1.VolumeMount) bool { return strings.HasPrefix(value+"/", m.MountPath+"/") }
		if strings.HasPrefix(value, "/") && !slices.ContainsFunc(weir.VolumeMounts, within) {
			t.Errorf("%s=%s is in no volume", name, value)
		}
	}
}

// checkSources wants each Secret and ConfigMap of a pod to be of the release, or named in the values.
func checkSources(t *testing.T, list objects, pod corev1.PodSpec, values string) {
	t.Helper()
	var names []string
	for _, v := range pod.Volumes {
		for _, s := range sourcesOf(v) {
			names = append(names, s.name)
		}
	}
	for _, name := range names {
		issued := slices.ContainsFunc(all[*certmanagerv1.Certificate](list), func(c *certmanagerv1.Certificate) bool {
			return c.Spec.SecretName == name
		})
		made := named[*corev1.Secret](list, name) != nil || named[*corev1.ConfigMap](list, name) != nil
		if !issued && !made && !strings.Contains(values, ": "+name) {
			t.Errorf("the pod needs %s, which nobody makes", name)
		}
	}
	for _, s := range all[*corev1.Secret](list) {
		if !slices.Contains(names, s.Name) {
			t.Errorf("the pod does not use the Secret %s", s.Name)
		}
	}
}

// checkMonitor wants each pod to be scraped once, through the service that has unready pods too.
func checkMonitor(t *testing.T, list objects) {
	t.Helper()
	for _, m := range all[*monitoringv1.ServiceMonitor](list) {
		for _, s := range all[*corev1.Service](list) {
			scraped := labels.SelectorFromSet(m.Spec.Selector.MatchLabels).Matches(labels.Set(s.Labels)) &&
				slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == m.Spec.Endpoints[0].Port })
			if scraped != s.Spec.PublishNotReadyAddresses {
				t.Errorf("%s is scraped: %v", s.Name, scraped)
			}
		}
	}
}

func podOf(t *testing.T, values map[string]any) corev1.PodTemplateSpec {
	t.Helper()
	return only[*appsv1.StatefulSet](t, rendered(t, values)).Spec.Template
}

func TestDefaultsAreSecure(t *testing.T) {
	t.Parallel()
	pod := podOf(t, valuesOf("plain")).Spec
	env := envOf(pod.Containers[0])
	if env["WEIR_INSECURE"] != "" || env["WEIR_AUTH"] != "on" || env["WEIR_TLS_CERT"] == "" || env["WEIR_GOSSIP_KEYS"] == "" {
		t.Errorf("the environment is %v", env)
	}
	for _, m := range pod.Containers[0].VolumeMounts {
		v := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		if v < 0 {
			continue // the claim
		}
		for _, s := range sourcesOf(pod.Volumes[v]) {
			if s.name == "weir-ca" && (len(s.items) != 1 || s.items[0].Key != "ca.crt") {
				t.Errorf("through %s the node sees the key of the authority", m.Name)
			}
		}
	}
}

func TestRegionsAreOptional(t *testing.T) {
	for file, want := range map[string]string{"plain": "", "everything": ":7073"} {
		if got := envOf(podOf(t, valuesOf(file)).Spec.Containers[0])["WEIR_REGION_ADDR"]; got != want {
			t.Errorf("%s: WEIR_REGION_ADDR is %q, want %q", file, got, want)
		}
	}
}

func TestWhatRestartsPods(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		file, change string
		want         bool
	}{
		{"everything", "replicas: 9", false},
		{"cert-manager", "replicas: 5", false},
		{"everything", "policies: {files: {more.yaml: 'domain: more'}}", false},
		{"everything", "settings: {log_level: debug}", true},
	} {
		if got := !reflect.DeepEqual(podOf(t, valuesOf(tt.file)), podOf(t, valuesOf(tt.file, tt.change))); got != tt.want {
			t.Errorf("%s with %s restarts pods: %v, want %v", tt.file, tt.change, got, tt.want)
		}
	}
}

func TestMemory(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"": "1664Mi",
		"settings: {bucket_memory: 64MiB, request_memory: 32MiB, watch_memory: 4MiB}": "372Mi",
		"settings: {bucket_memory: 8GiB, watch_memory: 1GiB}":                         "9792Mi",
		"resources: {limits: {memory: 1664Mi}}":                                       "1664Mi",
		"resources: {limits: {memory: 1.75G}}":                                        "1750M",
		"resources: null":                                                             "1664Mi",
	} {
		r := podOf(t, valuesOf("secrets", change)).Spec.Containers[0].Resources
		if limit, request := r.Limits.Memory().String(), r.Requests.Memory().String(); limit != want || request != want {
			t.Errorf("with %q the limit is %s and the request %s, want %s", change, limit, request, want)
		}
	}
}

func TestFilesArriveWhole(t *testing.T) {
	t.Parallel()
	values := valuesOf("everything")
	list := rendered(t, values)
	text := values["policies"].(map[string]any)["files"].(map[string]any)["shop.yaml"]
	if got := named[*corev1.ConfigMap](list, "limits-policies").Data["shop.yaml"]; got != text {
		t.Errorf("the policies are %q, want %q", got, text)
	}
	if got := podOf(t, values).Annotations["weir/settings"]; !strings.Contains(got, "watch_rate: 2000000") {
		t.Errorf("the settings are %q", got)
	}
	dashboards := named[*corev1.ConfigMap](list, "limits-dashboards").Data
	for _, file := range must(filepath.Glob("../grafana/dashboards/*.json")) {
		if dashboards["weir-"+filepath.Base(file)] != string(must(os.ReadFile(file))) {
			t.Errorf("the dashboards differ from %s", file)
		}
	}
	job := *only[*monitoringv1.ServiceMonitor](t, list).Spec.Endpoints[0].RelabelConfigs[0].Replacement
	rules := strings.ReplaceAll(string(must(os.ReadFile("../prometheus/rules.yaml"))), `job="weir"`, `job="`+job+`"`)
	var want monitoringv1.PrometheusRuleSpec
	if err := yaml.UnmarshalStrict([]byte(rules), &want); err != nil {
		t.Fatal(err)
	}
	if got := only[*monitoringv1.PrometheusRule](t, list).Spec; job != "limits" || !reflect.DeepEqual(got, want) {
		t.Errorf("the rules are not those of rules.yaml for the job %s", job)
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ change, want string }{
		{"image: {repository: ''}", "make image"},
		{"image: {tag: ''}", "image.tag"},
		{"image: {tag: 1.10}", "/image/tag"},
		{"replicaCount: 5", "replicaCount"},
		{"replicas: 2", "give 1, or 3 and more"},
		{"voters: 4", "/voters"},
		{"voters: 5", "5 voters need 5 replicas"},
		{"fullnameOverride: 1st.weir", "set fullnameOverride"},
		{"terminationGracePeriodSeconds: 30", "at least 45"},
		{"tls: {authoritySecret: a}", "only one of"},
		{"tls: {trustBundle: {configMap: a, secret: b}}", "only one of configMap and secret"},
		{"tls: {nodesSecret: '', trustBundle: {secret: b}}", "has yet to make"},
		{"tls: {extraHosts: [a.example]}", "weir cert node --host"},
		{"insecure: true", "remove one or the other"},
		{"insecure: 'false'", "/insecure"},
		{"{insecure: true, tls: {nodesSecret: ''}, gossipKeysSecret: '', service: {type: NodePort}}", "give ClusterIP"},
		{"{replicas: 8, tls: {nodesSecret: '', certManager: {issuerRef: {name: a}}}}", "at least 8"},
		{"trustedProxies: [0.0.0.0/0]", "choose its own address"},
		{"trustedProxies: ['::/0']", "choose its own address"},
		{"policies: {files: {a.yaml: x}, existingConfigMap: b}", "only one of"},
		{"policies: {files: {shop: x}}", "would not read"},
		{"policies: {files: {.shop.yaml: x}}", "would not read"},
		{"policies: {files: {a.yaml: " + strings.Repeat("x", 1<<20+1) + "}}", "1 MiB at most"},
		{"settings: {auth: 'off'}", "use the value insecure"},
		{"settings: {node_id: a}", "the chart sets it"},
		{"settings: {bucket_memory: 1Gi}", "/settings/bucket_memory"},
		{"settings: {bucket-memory: 9GiB}", "bucket-memory"},
		{"resources: {limits: {memory: 1663Mi}}", "need 1664Mi"},
		{"resources: {limits: {memory: 1.7G}}", "need 1664Mi"},
		{"resources: {requests: {memory: 2Gi}}", "above the limit of 1664Mi"},
		{"extraEnv: [{name: WEIR_INSECURE, value: 'true'}]", "under settings"},
		{"extraEnv: [{name: GOMEMLIMIT, value: 3GiB}]", "set resources.limits.memory"},
		{"podLabels: {app.kubernetes.io/name: a}", "select pods by"},
		{"monitoring: {serviceMonitor: {enabled: true}}", "set keySecret"},
		{"monitoring: {serviceMonitor: {interval: 5m}}", "/interval"},
	} {
		if _, err := render(valuesOf("secrets", tt.change)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("with %.80s: %v, want an error with %q", tt.change, err, tt.want)
		}
	}
}
