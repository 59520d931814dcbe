package fromenvoy

import (
	"fmt"
	"strings"

	"github.com/weir-io/weir/internal/policy/document"
)

// file returns the configurations of a file: its documents, and the files of the ConfigMaps among them.
func (c *config) file(f document.Source) []*value {
	documents, bad := c.read(f.Name, f.Text)
	if bad != nil {
		c.refused = append(c.refused, *bad)
		return nil
	}
	before := len(c.refused)
	all := c.configurations(documents)
	if len(all) == 0 && len(c.refused) == before {
		c.refuse(document.Problem{File: f.Name}, "",
			"has no configuration: give a file with domain and descriptors, or a ConfigMap of such files")
	}
	return all
}

// configurations returns the configurations in the documents of one file.
func (c *config) configurations(documents []*value) (all []*value) {
	for i, v := range documents {
		if v.field("apiVersion") != nil && v.field("kind") != nil {
			all = append(all, c.object(v)...)
			continue
		}
		if i > 0 {
			c.note(v.at, "", "the service reads only the first document of a file: this one is imported as a file of its own")
		}
		all = append(all, v)
	}
	return all
}

// object returns the configurations in an object of Kubernetes.
func (c *config) object(v *value) (all []*value) {
	switch kind := v.field("kind").string(); {
	case kind == "ConfigMap":
		if data := v.field("data"); data != nil {
			for _, f := range data.fields {
				all = append(all, c.mounted(f)...)
			}
		}
		if data := v.field("binaryData"); data != nil && len(data.fields) > 0 {
			c.lose(data.at, "binaryData", "is not read: import its files by themselves")
		}
	case strings.HasSuffix(kind, "List") && v.field("items") != nil:
		for _, item := range v.field("items").list {
			all = append(all, c.object(item)...)
		}
	default:
		c.note(v.at, "", "an object of kind %.64q is no ConfigMap: left out", kind)
	}
	return all
}

// mounted returns the configurations in an entry of a ConfigMap, which may hold anything else instead.
func (c *config) mounted(f field) []*value {
	documents, bad := c.read(fmt.Sprintf("%s[%s]", f.at.File, f.name), []byte(f.value.text))
	if bad != nil && strings.Contains(f.value.text, "descriptors") {
		c.refused = append(c.refused, *bad)
		return nil
	}
	for _, v := range documents {
		if v.field("domain") != nil || v.field("descriptors") != nil {
			return c.configurations(documents)
		}
	}
	c.note(f.at, "data."+f.name, "is no configuration of the service: left out")
	return nil
}
