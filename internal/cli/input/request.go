package input

import (
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Request is the arguments that name a request: its domain, as the first argument or by --domain, and its
// attributes.
type Request struct {
	First    string   `arg:"" name:"domain" optional:"" help:"Domain of the policies."`
	Pairs    []string `arg:"" name:"attributes" optional:"" placeholder:"KEY=VALUE" help:"Attributes of the request, such as user=42 path=/v1/orders."`
	InDomain string   `name:"domain" placeholder:"NAME" help:"Domain of the policies, as an alternative to the first argument."`
}

// OfCustomer is the flag that names the client of a request by its record.
type OfCustomer struct {
	Customer string `placeholder:"NAME" help:"Add the id of the client whose record has this name, label, id or hash."`
}

// Read returns the domain and the attributes.
func (r *Request) Read() (domain string, attributes []*weirv1.Attribute, err error) {
	return r.ReadOwn(false)
}

// ReadOwn is Read for a caller whose credential may imply the domain. If implied is set, attributes alone are a
// request too.
func (r *Request) ReadOwn(implied bool) (domain string, attributes []*weirv1.Attribute, err error) {
	domain, pairs := r.First, r.Pairs
	implied = implied && strings.Contains(r.First, "=")
	if r.InDomain != "" || implied {
		if domain = r.InDomain; r.First != "" {
			pairs = append([]string{r.First}, pairs...)
		}
	}
	if domain == "" && !implied || strings.Contains(domain, "=") {
		return "", nil, console.Usage("name a domain first, as in weir check shop-api user=42\nsee weir check --help; weir policy get shows the domains")
	}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return "", nil, console.Usage("%q is not key=value: write attributes as user=42 path=/v1/orders", pair)
		}
		attributes = append(attributes, &weirv1.Attribute{Key: key, Value: value})
	}
	return domain, attributes, nil
}
