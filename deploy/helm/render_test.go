package helm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	certmanagerv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	istiov1 "istio.io/api/networking/v1alpha3"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// The examples name this release.
const (
	chartDir  = "weir"
	release   = "weir"
	namespace = "weir"
)

func TestMain(m *testing.M) {
	slog.SetLogLoggerLevel(slog.LevelError) // Helm logs each symbolic link of a chart
	m.Run()
}

// objects are the decoded documents of a release or a file.
type objects []metav1.Object

func all[T metav1.Object](list objects) (found []T) {
	for _, o := range list {
		if o, ok := o.(T); ok {
			found = append(found, o)
		}
	}
	return found
}

// named returns the object of a type and name, nil if there is none.
func named[T metav1.Object](list objects, name string) (none T) {
	for _, o := range all[T](list) {
		if o.GetName() == name {
			return o
		}
	}
	return none
}

func only[T metav1.Object](t *testing.T, list objects) T {
	t.Helper()
	found := all[T](list)
	if len(found) != 1 {
		t.Fatalf("%d objects of %T, want 1", len(found), *new(T))
	}
	return found[0]
}

// must returns a value whose making cannot fail unless the test itself is broken.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// valuesOf returns the values of a file in testdata, with those of further YAML texts over them.
func valuesOf(file string, more ...string) map[string]any {
	values := must(common.ReadValuesFile("testdata/" + file + ".yaml")).AsMap()
	for _, text := range more {
		values = loader.MergeMaps(values, must(common.ReadValues([]byte(text))))
	}
	return values
}

// render returns what Helm would install into an empty cluster, without the hooks.
func render(values map[string]any) (objects, error) {
	chart, err := loader.Load(chartDir)
	if err != nil {
		return nil, err
	}
	top, err := util.ToRenderValues(chart, values, common.ReleaseOptions{Name: release, Namespace: namespace}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.Render(chart, top)
	if err != nil {
		return nil, err
	}
	var list objects
	for name, text := range files {
		if strings.HasSuffix(name, ".yaml") {
			decoded, err := decode(text)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			list = append(list, decoded...)
		}
	}
	return slices.DeleteFunc(list, isHook), nil
}

func isHook(o metav1.Object) bool { return o.GetAnnotations()["helm.sh/hook"] != "" }

func rendered(t *testing.T, values map[string]any) objects {
	t.Helper()
	list, err := render(values)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func example(t *testing.T, name string) objects {
	t.Helper()
	list, err := decode(string(must(os.ReadFile("examples/" + name))))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return list
}

// An istioObject is a resource of Istio, whose spec is a protobuf message.
type istioObject[Spec any] struct {
	metav1.TypeMeta
	metav1.ObjectMeta `json:"metadata"`
	Spec              strictProto[Spec] `json:"spec"`
}

type (
	destinationRule = istioObject[istiov1.DestinationRule]
	envoyFilter     = istioObject[istiov1.EnvoyFilter]
)

// kinds makes the API type of each apiVersion and kind.
var kinds = map[string]func() metav1.Object{
	"v1 ConfigMap":                             func() metav1.Object { return new(corev1.ConfigMap) },
	"v1 Secret":                                func() metav1.Object { return new(corev1.Secret) },
	"v1 Service":                               func() metav1.Object { return new(corev1.Service) },
	"v1 PersistentVolumeClaim":                 func() metav1.Object { return new(corev1.PersistentVolumeClaim) },
	"batch/v1 Job":                             func() metav1.Object { return new(batchv1.Job) },
	"networking.k8s.io/v1 NetworkPolicy":       func() metav1.Object { return new(networkingv1.NetworkPolicy) },
	"apps/v1 Deployment":                       func() metav1.Object { return new(appsv1.Deployment) },
	"apps/v1 StatefulSet":                      func() metav1.Object { return new(appsv1.StatefulSet) },
	"policy/v1 PodDisruptionBudget":            func() metav1.Object { return new(policyv1.PodDisruptionBudget) },
	"cert-manager.io/v1 Certificate":           func() metav1.Object { return new(certmanagerv1.Certificate) },
	"monitoring.coreos.com/v1 PrometheusRule":  func() metav1.Object { return new(monitoringv1.PrometheusRule) },
	"monitoring.coreos.com/v1 ServiceMonitor":  func() metav1.Object { return new(monitoringv1.ServiceMonitor) },
	"networking.istio.io/v1 DestinationRule":   func() metav1.Object { return new(destinationRule) },
	"networking.istio.io/v1alpha3 EnvoyFilter": func() metav1.Object { return new(envoyFilter) },
}

// decode reads documents as an API server does with strict validation: a field that is unknown, repeated, of another
// type or in another letter case is an error.
func decode(text string) (list objects, _ error) {
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return list, nil
		} else if err != nil {
			return nil, err
		}
		json, err := yaml.YAMLToJSONStrict(document)
		if err != nil {
			return nil, err
		} else if string(json) == "null" {
			continue
		}
		var meta metav1.TypeMeta
		err = strictjson.UnmarshalCaseSensitivePreserveInts(json, &meta)
		empty := kinds[meta.APIVersion+" "+meta.Kind]
		if err != nil || empty == nil {
			return nil, errors.Join(err, fmt.Errorf("unknown type %v", meta))
		}
		o := empty()
		strict, err := strictjson.UnmarshalStrict(json, o)
		if err := errors.Join(append(strict, err)...); err != nil {
			return nil, fmt.Errorf("%s %s: %w", meta.Kind, o.GetName(), err)
		}
		list = append(list, o)
	}
}

func TestDecodeIsStrict(t *testing.T) {
	const service, rule = "apiVersion: v1\nkind: Service\n", "apiVersion: networking.istio.io/v1\nkind: DestinationRule\n"
	for text, want := range map[string]string{
		service + "spec: {clusterIp: None}":  `unknown field "spec.clusterIp"`,
		service + "spec: {type: a, type: b}": `key "type" already set`,
		service + "spec: {selector: {a: 1}}": "cannot unmarshal number",
		rule + "spec: {hosts: a}":            `unknown field "hosts"`,
		"apiVersion: v2\nkind: Service":      "unknown type",
	} {
		if _, err := decode(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}
