package fromenvoy

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// An origin says which descriptor a policy was made of.
type origin struct {
	offset int // of the policy in its document, in bytes
	at     document.Problem
}

// write returns the documents of domains. It refuses them if a node would.
func (c *config) write(domains []*domain) []byte {
	var texts []string
	for _, d := range domains {
		text, bad := c.document(d, false)
		if bad != nil { // the same networks below many descriptors are too many conditions for one request
			if text, bad = c.document(d, true); bad == nil {
				c.note(d.at, "domain", "has too many networks to compare them as strings: a value of %s matches "+
					"the addresses in it too, which Envoy does not send under that key", maskedAddress)
			}
		}
		if bad != nil {
			c.refused = append(c.refused, *bad)
		}
		texts = append(texts, text)
	}
	if len(c.refused) > 0 {
		return nil
	}
	return []byte(strings.Join(texts, "---\n"))
}

// document returns the document of a domain, or why it is not valid. The problem has a place in the input.
func (c *config) document(d *domain, plainNetworks bool) (string, *document.Problem) {
	w := &writer{config: c, ids: names{}, names: names{}, plainNetworks: plainNetworks}
	w.domain(d)
	text := w.out.String()
	offset, why := validate(text)
	if why == "" {
		return text, nil
	}
	p := d.at
	for _, o := range w.origins {
		if o.offset <= offset {
			p = o.at
		}
	}
	p.Message = fmt.Sprintf("the service takes this, but the policies of domain %q would not be valid (%s): "+
		"remove descriptors, or divide them among several domains", d.name, why)
	return "", &p
}

// validate returns why a node would refuse a document, "" if it would not, and the offset of that line.
func validate(text string) (offset int, why string) {
	const room = len("---\n") // a document that is not the first of its file is stored with this line
	if len(text)+room > document.MaxDocument {
		return document.MaxDocument - room, fmt.Sprintf("they pass %d MiB here", document.MaxDocument>>20)
	}
	doc, err := document.ParseChange("", []byte(text))
	if err == nil {
		_, _, err = policy.CompileChange([]*document.Document{doc})
	}
	if err == nil {
		return 0, ""
	}
	problems, ok := errors.AsType[document.Problems](err)
	if !ok {
		return 0, err.Error()
	}
	rest := text
	for range problems[0].Line - 1 {
		_, rest, _ = strings.Cut(rest, "\n")
	}
	why, _, _ = strings.Cut(problems[0].Message, ": ") // the remedy behind it is for authors of policies
	return len(text) - len(rest), why
}
