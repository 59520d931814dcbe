package active

import (
	"testing"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestNewFieldsOfDetectWaitForAllMembers(t *testing.T) {
	for detect, waits := range map[string]bool{
		"{scraper: off, flood: {min_rate: 50}}": false,
		"{scraper: warning}":                    true,
		"{botnet: {min_nonstop: 300}}":          true,
		"{exempt: {user: acme}}":                true,
		"{steady-denials: off}":                 true,
		"{steady-denials: {min_rate: 90}}":      true,
	} {
		doc, err := document.Parse("d.yaml", []byte("{domain: d, policies: [{name: a, key: [], limits: unlimited}], detect: "+detect+"}"))
		if err != nil {
			t.Fatal(err)
		}
		for _, protocol := range []uint32{format.Quotas, format.Severities} {
			cp := &Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}
			if err := cp.checkOldNodes(doc); !errtest.ContainsIf(waits && protocol < format.Severities, err, "release v0.4.0") {
				t.Errorf("detect: %s with protocol %d: got %v", detect, protocol, err)
			}
		}
	}
}
