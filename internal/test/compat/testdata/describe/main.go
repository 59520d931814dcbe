// Command describe prints the settings of a node, and its metrics with their labels, a line each. It is
// built in the tree of each release, so it uses only what all of them have.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"reflect"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/node"
)

var described = regexp.MustCompile(`fqName: "(weir_\w+)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

func main() {
	cfg := node.Default()
	for field, value := range reflect.ValueOf(&cfg).Elem().Fields() {
		switch name := field.Tag.Get("yaml"); {
		case name == "-":
			continue
		case name == "snapshot":
			value.SetString("file:" + os.Args[1])
		case strings.HasSuffix(name, "_addr"):
			value.SetString("127.0.0.1:0")
		}
		fmt.Println("setting", field.Tag.Get("yaml"))
	}
	cfg.Registry = prometheus.NewRegistry()
	n, err := node.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer n.Kill()
	descs := make(chan *prometheus.Desc, 1<<16)
	cfg.Registry.Describe(descs)
	close(descs)
	for d := range descs {
		if m := described.FindStringSubmatch(d.String()); m != nil {
			fmt.Println("metric", m[1])
			for label := range strings.FieldsFuncSeq(m[2]+","+m[3], func(r rune) bool { return r == ',' }) {
				label, _, _ = strings.Cut(label, "=")
				fmt.Println("label", m[1], label)
			}
		}
	}
}
