package active

import (
	"bytes"
	"strings"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// olderMember begins the message of a refusal that ends with the upgrade.
const olderMember = "a member may run v0.10.0, which can refuse or misread this YAML"

// IsUpgradePending reports whether a change was refused only because a member may run the previous release. It
// looks at the message, since nothing else of the leader's error reaches another node.
func IsUpgradePending(err error) bool {
	return err != nil && strings.Contains(err.Error(), olderMember)
}

// checkYAML returns [document.Problems] if a member may read one of the documents in another way than this node.
// A document that is stored already passes, since applying it again changes nothing.
func (cp *Compiler) checkYAML(stored, docs []*document.Document) error {
	if cp.cfg.Protocol == nil || cp.cfg.Protocol() >= format.StandardYAML {
		return nil
	}
	var problems document.Problems
	for _, doc := range docs {
		p, was := doc.NewerYAML(), documentIn(stored, doc.Domain)
		if p == nil || (was != nil && bytes.Equal(was.Text, doc.Text)) {
			continue
		}
		problems = append(problems, *p)
		problems[len(problems)-1].Message = olderMember + ": finish the upgrade first, or " + p.Message
	}
	return problems.Err()
}

// checkEmergencyYAML is checkYAML for the documents of an emergency.
func (cp *Compiler) checkEmergencyYAML(stored []*weirv1.StoredDocument) error {
	docs := make([]*document.Document, len(stored))
	for i, d := range stored {
		text, err := state.TextOf(d).Unpack()
		if err != nil {
			return err
		}
		if docs[i], err = parse(d.GetFile(), []byte(text)); err != nil {
			return err
		}
	}
	return cp.checkYAML(nil, docs)
}
