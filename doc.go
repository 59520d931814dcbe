// Package weir is the root of weir, a clustered rate limiter with no central store. The program is cmd/weir.
//
// These packages are for use in other programs:
//
//   - [github.com/weir-io/weir/client] asks a cluster, and has middleware for net/http and gRPC.
//   - [github.com/weir-io/weir/proto/weir/v1] is the generated protocol.
//   - [github.com/weir-io/weir/node/nodetest] starts real nodes inside a test.
//   - [github.com/weir-io/weir/node/embedded] runs a node inside a service, whose copies then share their limits.
//   - [github.com/weir-io/weir/node] runs a node with any settings.
//
// The others are weir's own parts, and may change in any release. This one only holds the files of the manual.
package weir

import "embed"

// Manual has the pages of the manual and the files that they link to, by their paths in the repository. Which files those
// are can change with each release.
//
//go:embed README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE docs
//go:embed internal/api/openapi/openapi.yaml proto/weir/v1/*.proto sdk/*/README.md
//go:embed deploy/README.md deploy/compose/*.yml deploy/prometheus/rules.yaml deploy/systemd/*.service deploy/systemd/*.yaml
//go:embed deploy/examples/caddy deploy/examples/envoy deploy/examples/haproxy deploy/examples/nginx deploy/examples/traefik
//go:embed docker-compose.yml docker-compose.secure.yml examples/http/main.go examples/http/*.yaml examples/site/main.go
//go:embed examples/node/*.cjs examples/node/*.yaml examples/python/*.py examples/python/*.yaml
//go:embed Dockerfile deploy/compose/policies deploy/grafana/dashboards deploy/prometheus/rules_test.yaml
//go:embed deploy/release/build.sh deploy/release/nfpm.yaml deploy/bench/run.sh deploy/bench/gcra.lua
//go:embed sdk/test/cases.json sdk/test/pins/*.txt sdk/test/pins/package.json
//go:embed internal/attribute/useragent/words.go internal/billing/README.md
var Manual embed.FS
