package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// RegionFlags have a command talk to the cluster of every region.
type RegionFlags struct {
	AllRegions bool   `help:"Talk to every region in the file of --regions, instead of --addr."`
	Regions    string `env:"WEIR_REGIONS" placeholder:"FILE" help:"YAML with the name, addr, key_file and TLS files of each region (${env})."`
}

// EachRegion are the flags of a command that --all-regions runs once for each region. The runs are concurrent, on
// shallow copies of the command.
type EachRegion struct {
	Flags
	RegionFlags
}

// Each returns e, to find it in the command that embeds it.
func (e *EachRegion) Each() *EachRegion { return e }

// A Region is how to reach the cluster of one region.
type Region struct {
	Name string
	Flags
}

// maxRegions bounds the entries of a file.
const maxRegions = 64

var regionFields = []string{"name", "addr", "key_file", "tls", "tls_ca", "tls_cert", "tls_key", "tls_server_name"}

// ReadRegions returns the regions, or none without --all-regions. A field that an entry leaves out is as in defaults.
func (f *RegionFlags) ReadRegions(defaults Flags) ([]Region, error) {
	switch {
	case !f.AllRegions && f.Regions != os.Getenv("WEIR_REGIONS"):
		return nil, console.Usage("--regions has no effect alone: add --all-regions")
	case !f.AllRegions:
		return nil, nil
	case f.Regions == "":
		return nil, console.Usage("--all-regions needs their addresses: name a file with --regions or WEIR_REGIONS")
	}
	text, err := readFile("--regions", f.Regions)
	if err != nil {
		return nil, err
	}
	file, bad := yamlfile.Parse(text, yamlfile.Options{Depth: 8})
	if bad != nil {
		bad.File = f.Regions
		return nil, errors.New(bad.String())
	}
	items, _ := yamlfile.Items(file, "regions")
	if len(items) == 0 || len(items) > maxRegions {
		return nil, fmt.Errorf("%s: want one field, regions, with a list of 1 to %d, like\n"+
			"regions:\n  - {name: eu, addr: eu.example.com, key_file: eu.key, tls_ca: eu.crt}", f.Regions, maxRegions)
	}
	defaults.files = &sharedFiles{map[string][]byte{}} // they may be pipes
	var all []Region
	for _, item := range items {
		r, err := regionOf(item, filepath.Dir(f.Regions), defaults)
		if err == nil && slices.ContainsFunc(all, r.overlaps) {
			err = fmt.Errorf("region %s has the name or an address of an earlier one: list each region once", r.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", f.Regions, item.Line, err)
		}
		all = append(all, r)
	}
	return all, nil
}

// regionOf reads an entry, whose paths are relative to dir.
func regionOf(item *strictyaml.Node, dir string, defaults Flags) (Region, error) {
	fields, err := yamlfile.Fields(item, "a region", regionFields)
	if err != nil {
		return Region{}, err
	}
	r := Region{fields["name"], defaults}
	r.Addr, r.loaded = Addresses(strings.Fields(strings.ReplaceAll(fields["addr"], ",", " "))), nil
	if !bounds.IsName(r.Name) {
		return r, fmt.Errorf("%.64q is not the name of a region: write it as weir regions shows it", r.Name)
	}
	if len(r.Addr) == 0 {
		return r, errors.New("a region needs addr, with gRPC addresses between commas")
	}
	r.TLSServerName = cmp.Or(fields["tls_server_name"], r.TLSServerName)
	r.TLS, err = strconv.ParseBool(cmp.Or(fields["tls"], strconv.FormatBool(r.TLS)))
	if err != nil {
		return r, errors.New("tls: want true or false")
	}
	paths := map[string]*string{"key_file": &r.KeyFile, "tls_ca": &r.TLSCA, "tls_cert": &r.TLSCert, "tls_key": &r.TLSKey}
	for name, flag := range paths {
		switch path := fields[name]; {
		case secretLike.MatchString(path):
			return r, fmt.Errorf("%s takes the name of a file, not its content", name)
		case filepath.IsAbs(path):
			*flag = path
		case path != "":
			*flag = filepath.Join(dir, path)
		}
	}
	return r, nil
}

func (r *Region) overlaps(other Region) bool {
	return r.Name == other.Name || slices.ContainsFunc(r.Addr, func(a string) bool { return slices.Contains(other.Addr, a) })
}

// CheckListed returns an error if the region calls itself by another name, or has joined a region that all lacks.
// checked is false if the region does not tell the caller.
func (r *Region) CheckListed(ctx context.Context, all []Region) (checked bool, _ error) {
	known, err := Call(ctx, &r.Flags, Service.ListRegions, &weirv1.ListRegionsRequest{})
	switch code := status.Code(err); {
	case code == codes.PermissionDenied:
		return false, nil
	case err != nil:
		return false, fmt.Errorf("ask for its regions: %w", err)
	case known.GetRegion() != "" && known.GetRegion() != r.Name:
		return true, fmt.Errorf("this cluster is region %q: correct name or addr in the file of --regions", known.GetRegion())
	}
	for _, other := range known.GetRegions() {
		if !slices.ContainsFunc(all, func(listed Region) bool { return listed.Name == other.GetName() }) {
			err = errors.Join(err, fmt.Errorf("region %q was left out: add it to the file of --regions", other.GetName()))
		}
	}
	return true, err
}
