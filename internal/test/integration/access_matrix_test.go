package integration

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// cells is the table of docs/access.md, written apart from the one under test. The first row that matches counts.
var cells = []struct {
	calls, roles string
	cluster      bool
}{
	{`Health/|/healthz|/readyz|/healthcheck|/openapi.json|/HealthCheck|/LiveCheck`, "open", false},
	{`v1.Auth/|v1.Peering/|RemoveMember|RotateGossipKeys|ExportSnapshot|AddCounts|PurgeLedger`, "admin", true},
	{`v1.Audit/|/v1/audit`, "auditor admin", true},
	{`DrainMember|/drain|PutSilence|/v1/silences|GetNodeReport|AcceptLosses`, "operator admin", true},
	{`ListMembers|ListLosses|ListRegions|/v1/regions|GetTable|/v1/members|/metrics`, "reader operator admin", true},
	{`Reset|/reset|Forget|/forget`, "operator admin", false},
	{`Security/(Apply|Undo|Dismiss)|^POST /v1/incidents/`, "operator admin", false},
	{`Security/(List|Stream)`, "reader operator admin", false},
	{`GetRules|/v1/rules`, "limiter reader operator admin", false},
	{`v1.Limiter/|envoy|/v1/(check|settle|release|renew|pause|report|loss$|decide)|/json|/GetRateLimits|^RESP `, "limiter admin", false},
	{`v1.Watch/|Diagnose|Admin/(Get|List|Diff|Inspect|Explain)|^GET |/inspect|/explain|Reflection`, "reader operator admin", false},
	{`Admin/(Apply|Rollback|Start|End|Move|Change|Warm)|^(PUT|PATCH|DELETE) |^POST /v1/(policies|rollouts|clients|lists|emergencies|warm)`,
		"operator admin", false},
}

// unnamed are the calls whose requests name no domain. Their answers must leave foreign ones out.
var unnamed = regexp.MustCompile(`List(Emergencies|Factors|Alerts)|^GET /v1/(policies|history|rollouts|emergencies|factors|alerts)$|Reflection|Diagnose|` +
	`Security/(Apply|Undo|Dismiss)|/v1/incidents/\{id\}|/GetRateLimits|` +
	`GetTime|^RESP (PING|ECHO|INFO|CLIENT|SELECT|COMMAND|MULTI|EXEC|DISCARD)`)

// watching are the paths that take their domain from the query.
var watching = regexp.MustCompile(`^/v1/(rules|stats|keys/top|usage|ledger|billing|violations|cost|incidents$|incidents/stream)`)

// A kind is a kind of credential.
type kind struct {
	name           string
	caller         *caller
	roles, domains string // empty for a credential that is no good
}

const (
	admitted        = "admitted"
	unauthenticated = "unauthenticated"
	denied          = "denied"
)

// want returns what becomes of a call about domain shop.
func (k *kind) want(call string) string {
	for _, c := range cells {
		if !regexp.MustCompile(c.calls).MatchString(call) {
			continue
		}
		has := func(role string) bool { return strings.Contains(k.roles, role) }
		switch {
		case c.roles == "open":
			return admitted
		case k.roles == "":
			return unauthenticated
		case !slices.ContainsFunc(strings.Fields(c.roles), has), c.cluster && k.domains != "*":
			return denied
		case k.domains == "blog" && !unnamed.MatchString(call):
			return denied
		}
		return admitted
	}
	return "a row in the test's table"
}

// A probe makes a call about domain shop, and returns what became of it with the answer.
type probe func(c *caller) (outcome, answer string)

// It runs alone, because its many calls at once can cost the nodes of other tests their leases.
func TestEveryCallAgainstEveryCredential(t *testing.T) {
	bubble.Run(t, testEveryCallAgainstEveryCredential)
}

func testEveryCallAgainstEveryCredential(t *testing.T) {
	s := startSecured(t)
	expired, revoked := s.key("expired", "admin", "*", time.Second), s.key("revoked", "admin", "*", 0)
	must(s.admin.RevokeKey(s.admin.ctx, &weirv1.RevokeKeyRequest{Id: revoked.GetId()}))
	must(s.admin.PutPrincipal(s.admin.ctx, &weirv1.PutPrincipalRequest{Name: "edge", Roles: []string{"limiter"}, Domains: []string{"shop"}}))
	certificate := func(name string) tls.Certificate {
		files := must(s.ca.IssueClient(name, certs.ValidFor(time.Now(), time.Hour)))
		return must(tls.LoadX509KeyPair(files.Cert, files.Key))
	}
	kinds := []kind{ // foreign credentials come before anything of shop is changed
		{"foreign", s.with("admin", "blog"), "admin", "blog"},
		{"own", s.with("admin", "shop"), "admin", "shop"},
		{"two roles", s.with("limiter,reader", "shop"), "limiter reader", "shop"},
		{"certificate", s.as("", certificate("edge")), "limiter", "shop"},
	}
	for _, role := range []string{"limiter", "reader", "operator", "auditor", "admin"} {
		kinds = append(kinds, kind{role, s.with(role, "*"), role, "*"})
	}
	bad := []kind{
		{name: "none", caller: s.as("")},
		{name: "malformed", caller: s.as(s.admin.key[:len(s.admin.key)-1])},
		{name: "expired", caller: s.as(expired.GetKey())},
		{name: "revoked", caller: s.as(revoked.GetKey())},
		{name: "certificate of no principal", caller: s.as("", certificate("nobody"))},
		{name: "certificate of a node", caller: s.as("", must(tls.LoadX509KeyPair(s.cfg.TLSCert, s.cfg.TLSKey)))},
	}
	body := aboutShop(s)
	probes := grpcProbes(t, s, body)
	maps.Copy(probes, httpProbes(s, body))
	maps.Copy(probes, redisProbes)
	for _, r := range access.Table() {
		if probes[r.Method] == nil && !slices.Contains([]string{"RESP AUTH", "RESP HELLO", "RESP QUIT"}, r.Method) {
			t.Errorf("%s has a rule, and is not served", r.Method)
		}
	}
	try := func(kinds ...kind) {
		var wg sync.WaitGroup // failed logins wait, so they are made at once
		for _, k := range kinds {
			for call, probe := range probes {
				wg.Go(func() {
					got, answer := probe(k.caller)
					if want := k.want(call); got != want {
						t.Errorf("%s with credential %q: %s, want %s: %.200s", call, k.name, got, want, answer)
					}
					if k.domains == "blog" && strings.Contains(answer, "shop") {
						t.Errorf("%s shows a foreign domain: %.400s", call, answer)
					}
				})
			}
		}
		wg.Wait()
	}
	for _, k := range kinds {
		try(k)
	}
	nodetest.Eventually(t, "a key of one second has expired", func() error {
		if code, _ := bad[2].caller.http("GET /v1/members", ""); code != http.StatusUnauthorized {
			return fmt.Errorf("status %d", code)
		}
		return nil
	})
	try(bad...)
}

func TestMetricsOpenOpensNothingElse(t *testing.T) { bubble.Run(t, testMetricsOpenOpensNothingElse) }

func testMetricsOpenOpensNothingElse(t *testing.T) {
	nobody := startSecured(t, func(c *node.Config) { c.MetricsOpen = true }).as("")
	if code, _ := nobody.http("GET /v1/members", ""); code != http.StatusUnauthorized {
		t.Errorf("/v1/members: status %d, want 401", code)
	}
	const counted = `weir_auth_failures_total{reason="missing"} 1` + "\n"
	if code, text := nobody.http("GET /metrics", ""); code != http.StatusOK || !strings.Contains(text, counted) {
		t.Errorf("/metrics: status %d, want 200 and %s", code, counted)
	}
}

// aboutShop gives domain shop things to list, and returns the JSON of every field by which a request can name it.
func aboutShop(s *secured) map[string]string {
	a := s.admin
	verdict := must(a.Check(a.ctx, &weirv1.CheckRequest{Domain: "shop", Reserve: true, Attributes: attributes("client", "c", "job", "j")}))
	must(a.StartEmergency(a.ctx, &weirv1.StartEmergencyRequest{
		Name: "flood", Bypass: []string{"shop/first"}, ForNanos: int64(time.Hour), ChangeReason: "test",
	}))
	documents := `[{"text":` + strconv.Quote(strings.Replace(document("shop"), "1000/", "999/", 1)) + `}]`
	if code, answer := a.http("POST /v1/rollouts", `{"change_reason":"test","documents":`+documents+`}`); code != http.StatusOK {
		s.t.Fatal(answer)
	}
	text := func(b []byte) string { return strconv.Quote(base64.StdEncoding.EncodeToString(b)) }
	return map[string]string{
		"domain": `"shop"`, "documents": documents, "requests": `[{"domain":"shop"}]`, "change_reason": `"test"`,
		"changes": `[{"remove_client":{"domain":"shop","name":"c"}}]`, "descriptors": `[{"entries":[{"key":"a","value":"b"}]}]`,
		"permits": "[" + text(permitOf(verdict)) + "]", "reservation": text(verdict.GetReservation()),
		"for_nanos": "60000000000", "for": `"1m"`, "name": `"flood"`, "hits": "1",
	}
}

// object returns a JSON object of those fields of body that has accepts.
func object(body map[string]string, has func(name string) bool) string {
	var fields []string
	for name, value := range body {
		if has(name) {
			fields = append(fields, strconv.Quote(name)+":"+value)
		}
	}
	return "{" + strings.Join(fields, ",") + "}"
}

// itemDenied finds the refusal of an item in the answer to a batch.
var itemDenied = regexp.MustCompile(`"error":\s*\{"code":\s*7\b`)

// grpcProbes returns a probe for each method that reflection describes.
func grpcProbes(t *testing.T, s *secured, body map[string]string) map[string]probe {
	stream := must(reflectionv1.NewServerReflectionClient(s.admin.conn).ServerReflectionInfo(s.admin.ctx))
	ask := func(r *reflectionv1.ServerReflectionRequest) *reflectionv1.ServerReflectionResponse {
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
		return must(stream.Recv())
	}
	services := ask(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}}).
		GetListServicesResponse().GetService()
	described := map[string]*descriptorpb.FileDescriptorProto{}
	for _, service := range services {
		symbol := &reflectionv1.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: service.GetName()}
		for _, raw := range ask(&reflectionv1.ServerReflectionRequest{MessageRequest: symbol}).GetFileDescriptorResponse().GetFileDescriptorProto() {
			file := &descriptorpb.FileDescriptorProto{}
			if err := proto.Unmarshal(raw, file); err != nil {
				t.Fatal(err)
			}
			described[file.GetName()] = file
		}
	}
	files := must(protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: slices.Collect(maps.Values(described))}))
	probes := map[string]probe{}
	for _, service := range services {
		methods := must(files.FindDescriptorByName(protoreflect.FullName(service.GetName()))).(protoreflect.ServiceDescriptor).Methods()
		for i := range methods.Len() {
			m := methods.Get(i)
			call, in := "/"+service.GetName()+"/"+string(m.Name()), dynamicpb.NewMessage(m.Input())
			text := object(body, func(name string) bool {
				field := m.Input().Fields().ByName(protoreflect.Name(name))
				return field != nil && (name != "requests" || field.IsList()) // in a single check, requests is a number
			})
			if m.Name() == "GetRateLimits" { // its requests are not weir's
				text = `{"requests":[{"name":"n","unique_key":"k"}]}`
			}
			if err := protojson.Unmarshal([]byte(text), in); err != nil {
				t.Fatalf("%s: %v", call, err)
			}
			probes[call] = func(c *caller) (string, string) { return c.grpc(call, in, dynamicpb.NewMessage(m.Output())) }
		}
	}
	return probes
}

// grpc sends one message and reads one, whatever kind of method it is.
func (c *caller) grpc(call string, in, out proto.Message) (outcome, answer string) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	stream := must(c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, call))
	if err := errors.Join(stream.SendMsg(in), stream.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
		return err.Error(), ""
	}
	if header, _ := stream.Header(); header != nil && strings.Contains(call, "/Stream") { // which has no end
		return admitted, ""
	}
	err := stream.RecvMsg(out)
	answer = protojson.MarshalOptions{}.Format(out) + status.Convert(err).Message()
	switch {
	case status.Code(err) == codes.Unauthenticated:
		return unauthenticated, answer
	case status.Code(err) == codes.PermissionDenied, itemDenied.MatchString(answer):
		return denied, answer
	}
	return admitted, answer
}

// httpProbes returns a probe for each operation of the OpenAPI description.
func httpProbes(s *secured, body map[string]string) map[string]probe {
	var description struct{ Paths map[string]map[string]any }
	_, text := s.admin.http("GET /v1/openapi.json", "")
	if err := json.Unmarshal([]byte(text), &description); err != nil {
		s.t.Fatal(err)
	}
	fields := map[string]string{ // of the bodies of paths; others have domain alone
		"/v1/check/batch": "requests", "/v1/release": "permits", "/v1/settle": "reservation hits", "/json": "domain descriptors",
		"/v1/renew": "permits", "/v1/policies": "documents", "/v1/rollouts": "documents change_reason", "/v1/emergencies": "name documents for change_reason",
	}
	probes := map[string]probe{}
	for path, operations := range description.Paths {
		path = strings.Replace(path, "{domain}/{id}", "{domain}/{name}", 1) // as the server calls it
		for _, method := range []string{"GET", "PUT", "POST", "DELETE", "PATCH"} {
			if operations[strings.ToLower(method)] == nil {
				continue
			}
			target := strings.NewReplacer("{domain}", "shop", "{id}", "flood", "{name}", "flood", "{node}", "z", "/decide", "/decide?domain=shop").Replace(path)
			if watching.MatchString(path) {
				target += "?domain=shop"
			}
			sent := object(body, func(name string) bool {
				return slices.Contains(strings.Fields(fields[path]), name) || fields[path] == "" && name == "domain"
			})
			probes[method+" "+path] = func(c *caller) (string, string) {
				switch code, answer := c.http(method+" "+target, sent); {
				case code == http.StatusUnauthorized:
					return unauthenticated, answer
				case code == http.StatusForbidden, itemDenied.MatchString(answer):
					return denied, answer
				default:
					return admitted, answer
				}
			}
		}
	}
	return probes
}

var redisProbes = func() map[string]probe {
	probes := map[string]probe{}
	for _, command := range []string{
		"CL.THROTTLE k 9 9 60", "WEIR.CHECK shop 1 client c", "PING", "ECHO x", "INFO", "CLIENT GETNAME", "SELECT 0", "COMMAND",
		"MULTI", "EXEC", "DISCARD",
	} {
		probes["RESP "+strings.Fields(command)[0]] = func(c *caller) (string, string) {
			commands := []string{command}
			if c.key != "" {
				commands = []string{"AUTH " + c.key, command}
			}
			switch answer := c.redis().do(commands...)[len(commands)-1]; strings.Fields(answer)[0] {
			case "-NOAUTH":
				return unauthenticated, answer
			case "-NOPERM":
				return denied, answer
			default:
				return admitted, answer
			}
		}
	}
	return probes
}()
