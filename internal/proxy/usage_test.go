package proxy_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// The server sends a word and one more event. The client reads both and leaves, and the server sends the rest in steps.
func TestAClientThatLeavesAtTheEndOfTheText(t *testing.T) {
	const (
		finish   = `{"choices":[{"delta":{},"finish_reason":"stop"}]}`
		word     = `{"choices":[{"delta":{"content":"a"},"finish_reason":null}]}`
		usage    = `{"usage":{"prompt_tokens":900,"completion_tokens":1010}}`
		complete = `{"type":"response.completed","response":` + usage + `}`
		item     = `{"type":"response.output_item.done","item":{"text":"this text was not relayed"}}`
		step     = 5 * time.Millisecond
	)
	reported, relayed := [2]uint64{900, 1010}, [2]uint64{24, 1}
	for name, row := range map[string]struct {
		last string
		rest []string
		step time.Duration
		used [2]uint64
		// open is how long the server's request may outlast the client.
		open time.Duration
	}{
		"finish_reason":      {finish, []string{usage, "[DONE]"}, step, reported, 2 * step},
		"just in time":       {finish, []string{usage}, 990 * time.Millisecond, reported, time.Second},
		"after failed sends": {finish, []string{"{}", "{}", "{}", usage, "[DONE]"}, step, reported, 5 * step},
		"a block's end":      {`{"type":"content_block_stop"}`, []string{usage, `{"type":"message_stop"}`}, step, reported, 2 * step},
		"a text's end":       {`{"type":"response.output_text.done"}`, []string{item, complete}, step, reported, 2 * step},
		"a tool call's end":  {`{"type":"response.function_call_arguments.done"}`, []string{complete}, step, reported, step},
		"too late":           {finish, []string{usage}, 1010 * time.Millisecond, relayed, time.Second},
		"endless events":     {finish, strings.Fields(strings.Repeat("{} ", 20)), 300 * time.Millisecond, relayed, time.Second},
		"no usage":           {`{"type":"response.output_text.done"}`, []string{item, `{"type":"response.completed"}`}, step, relayed, 2 * step},
		"more text":          {finish, []string{word, usage}, step, relayed, step},
		"within the text":    {word, []string{usage}, step, [2]uint64{24, 2}, 0},
		"an empty reason":    {`{"choices":[{"finish_reason":""}]}`, []string{usage}, step, relayed, 0},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			left, ended := make(chan struct{}), make(chan time.Time, 1)
			service := func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				context.AfterFunc(r.Context(), func() { ended <- time.Now() })
				w.Header().Set("Content-Type", "text/event-stream")
				send := func(event string) {
					_, _ = io.WriteString(w, "data: "+event+"\n\n")
					_ = http.NewResponseController(w).Flush()
				}
				send(word)
				send(row.last)
				<-left
				for _, event := range row.rest {
					time.Sleep(row.step)
					send(event)
				}
				<-r.Context().Done()
			}
			var weir client.Checker
			s := start(t, 1, service, func(cfg *proxy.Config) {
				weir, cfg.Domain, cfg.API, cfg.Attributes = cfg.Checker, "llm", "llm", nil
			})
			s.cluster.Apply(s.cluster.Nodes[0], tokenPolicies)
			ctx, leave := context.WithCancel(t.Context()) // after Body.Close alone, the transport reads on for a while
			defer leave()
			r := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.addr+chatPath, strings.NewReader(streamCall)))
			r.Header.Set("Authorization", "Bearer ann")
			resp := must(s.client.Do(r))
			defer func() { _ = resp.Body.Close() }()
			must(io.ReadFull(resp.Body, make([]byte, len("data: "+word+"\n\ndata: "+row.last+"\n\n"))))
			leave()
			leftAt := time.Now()
			close(left)
			if open := (<-ended).Sub(leftAt); open > row.open+time.Millisecond {
				t.Errorf("the server's request was open for another %v, want at most %v", open, row.open)
			}
			time.Sleep(10 * time.Second)
			if got := tokensOf(t, weir, "ann"); got != row.used {
				t.Errorf("input and output are %v, want %v", got, row.used)
			}
		})
	}
}
