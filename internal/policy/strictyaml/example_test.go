package strictyaml_test

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

func ExampleReader() {
	r := strictyaml.Reader{File: "shop.yaml"}
	_, policies, _ := r.Divide([]byte(`policies:
  - {nane: reads, priority: 1}
  - {name: writes, priority: 10}
`), 1)
	for i, piece := range policies {
		fields := r.Known(r.Parse(piece), fmt.Sprintf("policies[%d]", i), "want a policy", []string{"name", "priority"}, nil)
		fmt.Println(r.NameOf(fields["name"], "unnamed"), r.Integer(fields["priority"], 0, 9, 0))
	}
	fmt.Println(r.Problems)
	// Output:
	// unnamed 1
	// writes 0
	// shop.yaml:2:6: policies[0].nane: unknown field "nane": did you mean "name"?
	// shop.yaml:3:30: policies[1].priority: "10" is not in 0 to 9
}
