package proxy_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	tokenPolicies = `domain: llm
policies:
  - name: plan
    key: [api_key]
    limits:
      - {name: input, algorithm: fixed_window, rate: 100_000_000/month, cost: {attribute: input, required: true}}
      - {name: output, algorithm: fixed_window, rate: 2000/month, cost: {attribute: output, required: true}}
`
	chatPath = "/v1/chat/completions"
	// Both calls have an estimate of 24 and 50 tokens.
	wholeCall  = `{"max_tokens":50,"stream":false}`
	streamCall = `{"max_tokens":50,"stream": true}`
	withUsage  = `{"usage":{"prompt_tokens":9,"completion_tokens":3,"prompt_tokens_details":{"cached_tokens":2}}}`
	wordEvent  = `data: {"choices":[{"delta":{"content":"a"}}]}` + "\n\n"
	doneEvent  = "data: [DONE]\n\n"
)

// modelServer behaves as the query of a request says.
func modelServer(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch r.URL.RawQuery {
	case "stream", "pause":
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		_, _ = io.WriteString(w, wordEvent)
		if r.URL.RawQuery == "pause" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		} else if strings.Contains(string(body), `"include_usage":true`) {
			_, _ = io.WriteString(w, "data: "+withUsage+"\n\n")
		}
	case "done":
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, wordEvent+doneEvent)
	case "long":
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, `data: {"delta":"`+strings.Repeat("word", 25)+`"}`+"\n\n")
	case "half":
		_, _ = io.WriteString(w, "{")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case "wait":
		<-r.Context().Done()
	case "break":
		panic(http.ErrAbortHandler)
	case "fail":
		w.WriteHeader(http.StatusServiceUnavailable)
	case "wordy":
		_, _ = io.WriteString(w, `{"text":"`+strings.Repeat("a", 150)+`"}`)
	case "silent":
		_, _ = io.WriteString(w, r.Header.Get("Accept-Encoding")+"{}")
	default:
		_, _ = io.WriteString(w, withUsage)
	}
}

// call sends a request such as "POST /a", and returns the status and the body that arrive within 20 s.
func (s *stage) call(t *testing.T, request, key string, body io.Reader) string {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	method, target, _ := strings.Cut(request, " ")
	r := must(http.NewRequestWithContext(ctx, method, "http://"+s.addr+target, body))
	r.Header.Set("Authorization", "Bearer "+key)
	resp, err := s.client.Do(r)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	text, _ := io.ReadAll(resp.Body) // a stream may be cut
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

// tokensOf returns the input and the output that a key has used.
func tokensOf(t *testing.T, weir client.Checker, key string) (used [2]uint64) {
	v := must(weir.Check(t.Context(), client.Request{Domain: "llm", Peek: true, Attributes: []client.Attribute{
		client.Attr("api_key", key), client.Attr("input", "1"), client.Attr("output", "1"),
	}}))
	for _, l := range append(v.Others, v.LimitStatus) {
		used[map[string]int{"input": 0, "output": 1}[l.LimitName]] = l.Limit - l.Remaining
	}
	return used
}

var modelCalls = []struct {
	request, body, response string
	used                    [2]uint64
}{
	{"POST " + chatPath, wholeCall, "200 " + withUsage, [2]uint64{7, 3}},
	{"POST " + chatPath + "?stream", streamCall, "200 " + wordEvent, [2]uint64{7, 3}},
	{"POST " + chatPath + "?stream", streamCall + strings.Repeat(" ", 100_000), "200 " + wordEvent, [2]uint64{7, 3}},
	{"POST " + chatPath + "?silent", wholeCall, "200 {}", [2]uint64{24, 50}},
	{"POST " + chatPath + "?pause", streamCall, "200 " + wordEvent, [2]uint64{24, 1}},
	{"POST " + chatPath + "?wait", streamCall, "", [2]uint64{24, 0}},
	{"POST " + chatPath + "?wait", wholeCall, "", [2]uint64{24, 0}},
	{"POST " + chatPath + "?half", wholeCall, "200 {", [2]uint64{24, 50}},
	{"POST " + chatPath + "?done", streamCall, "200 " + wordEvent + doneEvent, [2]uint64{24, 1}},
	{"POST " + chatPath + "?fail", wholeCall, "503 ", [2]uint64{}},
	{"POST " + chatPath + "?break", wholeCall, "502 Bad Gateway\n", [2]uint64{}},
	{"GET /v1/responses/stored", "", "200 " + withUsage, [2]uint64{}},
	{"POST " + chatPath + "/stored", "{}", "200 " + withUsage, [2]uint64{}},
	{"POST /v1/responses/stored/cancel", "", "200 " + withUsage, [2]uint64{}},
	{"POST " + chatPath + "/batch", "{}", "200 " + withUsage, [2]uint64{7, 3}},
	{"POST /v1/rerank", "no JSON", "200 " + withUsage, [2]uint64{7, 3}},
	{"POST /v1/rerank?silent", "{}", "200 {}", [2]uint64{}},
	{"POST /v1/rerank?done", "{}", "200 " + wordEvent + doneEvent, [2]uint64{}},
	{"POST /v1/rerank?wait", "", "", [2]uint64{}},
}

// A call costs the same, whether or not a node has answered its reservation.
func TestTokensOfCalls(t *testing.T) {
	for _, mode := range []string{"answered", "open", "local"} {
		bubble.Subtest(t, mode, func(t *testing.T) {
			var log strings.Builder
			var away atomic.Bool
			checker := new(struct{ client.Checker })
			s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
				away.Store(false)
				modelServer(w, r)
			}, func(cfg *proxy.Config) {
				cfg.API, cfg.Domain, cfg.Attributes, cfg.Checker = "llm", "llm", nil, checker
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
				cfg.NoAnswer = map[string]client.FailMode{"local": client.FailLocal}[mode]
			})
			s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies)
			checker.Checker = clientThatFails(t, s, &away)
			for i, row := range modelCalls {
				key := fmt.Sprint("sk-", i)
				s.call(t, "GET /v1/models", key, nil)
				away.Store(mode != "answered")
				got := s.call(t, row.request, key, strings.NewReader(row.body))
				time.Sleep(10 * time.Second)
				if used := tokensOf(t, checker, key); got != row.response || used != row.used {
					t.Errorf("%s: got %q for %v tokens, want %q for %v", row.request, got, used, row.response, row.used)
				}
			}
			err := s.stop()
			wasAway := strings.Contains(log.String(), "was not decided")
			if err != nil || strings.Count(log.String(), "has no usage") != 2 || wasAway != (mode != "answered") {
				t.Errorf("stop: %v, with the log\n%s", err, &log)
			}
		})
	}
}

func TestReserveOutput(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var weir client.Checker
		s := start(t, 1, modelServer, func(cfg *proxy.Config) {
			weir, cfg.API, cfg.Domain, cfg.Attributes, cfg.ReserveOutput = cfg.Checker, "llm", "llm", nil, 2
		})
		s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies)
		for i, row := range []struct {
			query, body string
			output      uint64
		}{
			{"", `{"max_tokens":32000}`, 3}, // the maximum exceeds the budget, and the usage exceeds the reservation
			{"silent", `{"max_tokens":32000}`, 2},
			{"silent", `{"max_tokens":32000,"n":3}`, 6},
			{"silent", `{"max_tokens":1}`, 1},
			{"silent", `{}`, 2},
			{"wordy", `{"max_tokens":32000}`, 40},
			{"silent", `{"max_tokens":50,"background":true}`, 50},
			{"long", `{"max_tokens":50,"stream":true}`, 25},
			{"long", `{"max_tokens":50,"stream":true,"background":true}`, 50},
		} {
			key := fmt.Sprint("sk-", i)
			got := s.call(t, "POST "+chatPath+"?"+row.query, key, strings.NewReader(row.body))
			time.Sleep(time.Second)
			if output := tokensOf(t, weir, key)[1]; !strings.HasPrefix(got, "200") || output != row.output {
				t.Errorf("%s %s: got %q for %d tokens, want 200 for %d", row.query, row.body, got, output, row.output)
			}
		}
	})
}

func TestLogUsage(t *testing.T) {
	for _, logs := range []bool{false, true} {
		bubble.Subtest(t, fmt.Sprint(logs), func(t *testing.T) {
			o := startObserved(t, 1, modelServer, func(cfg *proxy.Config) {
				cfg.API, cfg.Domain, cfg.LogUsage = "llm", "llm", logs
				cfg.Attributes = []proxy.Attribute{{Name: "client", Value: "ann"}}
			})
			o.cluster.Apply(o.cluster.Nodes[0], tokenPolicies)
			o.call(t, "POST "+chatPath, "sk-1", strings.NewReader(`{"model":"smol"}`))
			o.call(t, "POST "+chatPath+"?pause", "sk-1", strings.NewReader(streamCall))
			o.call(t, "POST "+chatPath+"?silent", "sk-1", strings.NewReader(wholeCall))
			text, _ := o.lines(t)
			for _, fields := range []string{
				`"client":"ann","model":"smol","input":7,"cached":2,"output":3,"estimated":false`,
				`"client":"ann","input":24,"cached":0,"output":1,"estimated":true`,
				`"client":"ann","input":24,"cached":0,"output":50,"estimated":true`,
			} {
				if strings.Contains(text, fields) != logs || strings.Contains(text, "sk-1") {
					t.Errorf("got the log\n%swant no key, and %s only with LogUsage", text, fields)
				}
			}
		})
	}
}

func TestTokensAreSettledAfterALongOutage(t *testing.T) {
	for _, call := range []string{"reserved", "unanswered", "blocked"} {
		bubble.Subtest(t, call, func(t *testing.T) {
			var away atomic.Bool
			checker := new(struct{ client.Checker })
			s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
				away.Store(true)
				modelServer(w, r)
			}, func(cfg *proxy.Config) { cfg.API, cfg.Domain, cfg.Attributes, cfg.Checker = "llm", "llm", nil, checker })
			s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies+"clients: {attribute: api_key}\n")
			checker.Checker = clientThatFails(t, s, &away)
			setAccess := func(access string) {
				fields := &weirv1.RecordChange_ClientFields{ClientFields: []byte(`{"domain":"llm","id":"k","access":` + access + `}`)}
				in := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: fields}}}
				must(s.cluster.Nodes[0].Admin.ChangeRecords(t.Context(), in))
			}
			if call == "blocked" {
				setAccess(`"block"`)
				in := apitest.Request("llm", "api_key", "k", "input", "1", "output", "1")
				in.Peek, in.Reserve = true, true
				if v := must(s.cluster.Nodes[0].Limiter.Check(t.Context(), in)); v.GetAllowed() || v.GetReason() != weirv1.Reason_REASON_BLOCKED {
					t.Errorf("got %v, want it blocked", v)
				}
			}
			away.Store(call != "reserved")
			s.call(t, "POST "+chatPath, "k", strings.NewReader(wholeCall))
			time.Sleep(40 * time.Second)
			away.Store(false)
			time.Sleep(10 * time.Second)
			setAccess("null")
			if used := tokensOf(t, checker, "k"); used != [2]uint64{7, 3} {
				t.Errorf("%v tokens are counted, want 7 and 3", used)
			}
		})
	}
}

func TestACallThatTheGraceCutsBeforeItsAnswerIsFree(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var weir client.Checker
		s := start(t, 1, modelServer, func(cfg *proxy.Config) { weir, cfg.API, cfg.Domain, cfg.Attributes = cfg.Checker, "llm", "llm", nil })
		s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies)
		answered := make(chan string)
		go func() { answered <- s.call(t, "POST "+chatPath+"?wait", "k", strings.NewReader(wholeCall)) }()
		time.Sleep(time.Second)
		err := s.stop()
		if got, used := <-answered, tokensOf(t, weir, "k"); err != nil || got != "" || used != [2]uint64{} {
			t.Errorf("stop: %v; got %q for %v tokens, want nothing", err, got, used)
		}
	})
}

// clientThatFails returns a client whose calls do not reach the node while away is set.
func clientThatFails(t *testing.T, s *stage, away *atomic.Bool) *client.Client {
	fail := func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
		if away.Load() {
			return status.Error(codes.Unavailable, "the node is away")
		}
		return next(ctx, method, in, out, c, o...)
	}
	weir := must(client.New([]string{s.cluster.Nodes[0].Addresses().GRPC}, client.WithGRPC(grpc.WithUnaryInterceptor(fail))))
	t.Cleanup(func() { _ = weir.Close() })
	return weir
}

func TestEverySpellingOfAModelRouteIsBilled(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var weir client.Checker
		s := start(t, 1, modelServer, func(cfg *proxy.Config) { weir, cfg.API, cfg.Domain, cfg.Attributes = cfg.Checker, "llm", "llm", nil })
		s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies)
		for _, route := range []string{"chat/completions", "completions", "responses", "embeddings", "messages"} {
			if got := s.call(t, "post /v1/"+route, "k", strings.NewReader(wholeCall)); !strings.HasPrefix(got, "400") {
				t.Errorf("a method in lower case: got %q, want 400", got)
			}
			spellings := []string{strings.ToUpper(route), route + "/", route + ";a=b", route + "?a=/b"}
			for i, c := range route {
				spellings = append(spellings, fmt.Sprintf("%s%%%02x%s", route[:i], c, route[i+1:]))
			}
			for _, prefix := range []string{"POST /", "POST /v1/", "POST /api/V1//", "POST /v1%2F", "POST /v1;a/"} {
				for _, spelling := range spellings {
					key := url.QueryEscape(prefix + spelling)
					got := s.call(t, prefix+spelling, key, strings.NewReader(wholeCall))
					if used := tokensOf(t, weir, key); used != [2]uint64{7, 3} {
						t.Errorf("%s%s: got %q for %v tokens", prefix, spelling, got, used)
					}
				}
			}
		}
	})
}

// BenchmarkEvents relays streams with and without the API llm in turns, and reports the ratio of their rates. The server
// sends each event by itself, as model servers do.
func BenchmarkEvents(b *testing.B) {
	const events = 20_000
	event := strings.SplitAfter(string(must(os.ReadFile("modelapi/testdata/chat.sse"))), "\n\n")[1]
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for range events {
			_, _ = io.WriteString(w, event)
			_ = http.NewResponseController(w).Flush()
		}
	}))
	defer service.Close()
	fronts, seconds := map[string]*httptest.Server{}, map[string]float64{}
	for _, api := range []string{"", "llm"} {
		cfg := proxy.Config{Upstream: must(url.Parse(service.URL)), Checker: unlimited{}, API: api}
		fronts[api] = httptest.NewServer(must(proxy.New(cfg)))
		defer fronts[api].Close()
	}
	for b.Loop() {
		for api, front := range fronts {
			began := time.Now()
			resp := must(front.Client().Post(front.URL+chatPath, "application/json", strings.NewReader(streamCall)))
			if n := must(io.Copy(io.Discard, resp.Body)); n != int64(events*len(event)) {
				b.Fatalf("%d bytes were relayed", n)
			}
			_ = resp.Body.Close()
			seconds[api] += time.Since(began).Seconds()
		}
	}
	b.ReportMetric(float64(events*b.N)/seconds["llm"], "events/s")
	b.ReportMetric(seconds[""]/seconds["llm"], "ratio")
}
