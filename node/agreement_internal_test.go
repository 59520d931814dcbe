package node

import (
	"reflect"
	"slices"
	"testing"
)

func TestEverySettingSaysWhetherNodesMustAgree(t *testing.T) {
	for field := range reflect.TypeFor[Config]().Fields() {
		tags := []string{nodesOwn, nodesEqual, nodesSet}
		if field.Tag.Get("yaml") != "-" && !slices.Contains(tags, field.Tag.Get("nodes")) {
			t.Errorf("Config.%s needs the tag nodes, with one of %q", field.Name, tags)
		}
	}
}
