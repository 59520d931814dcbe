//go:build slow

package compat

// This file is also compiled in the tree of each release, so it uses only what all of them have.

import (
	"context"
	"reflect"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/node"
)

var described = regexp.MustCompile(`fqName: "(weir_\w+)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// describeNode returns the settings of a node, and its metrics with their labels, a line each. The node is started
// with those of the given settings that it knows.
func describeNode(ctx context.Context, given map[string]any) (lines []string, err error) {
	cfg := node.Default()
	for field, value := range reflect.ValueOf(&cfg).Elem().Fields() {
		name := field.Tag.Get("yaml")
		switch {
		case name == "-":
			continue
		case given[name] != nil:
			value.Set(reflect.ValueOf(given[name]))
		case strings.HasSuffix(name, "_addr"):
			value.SetString("127.0.0.1:0")
		}
		lines = append(lines, "setting "+name)
	}
	cfg.Registry = prometheus.NewRegistry()
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer n.Kill()
	descs := make(chan *prometheus.Desc, 1<<16)
	cfg.Registry.Describe(descs)
	close(descs)
	for d := range descs {
		if m := described.FindStringSubmatch(d.String()); m != nil {
			lines = append(lines, "metric "+m[1])
			for label := range strings.FieldsFuncSeq(m[2]+","+m[3], func(r rune) bool { return r == ',' }) {
				label, _, _ = strings.Cut(label, "=")
				lines = append(lines, "label "+m[1]+" "+label)
			}
		}
	}
	return lines, nil
}
