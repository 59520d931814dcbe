package modelapi

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestEstimateOfOutput(t *testing.T) {
	for _, row := range []struct {
		route Route
		body  string
		want  int64
	}{
		{Chat, `{"max_tokens":5}`, 5},
		{Chat, `{"max_tokens":null,"max_completion_tokens":5e1}`, 50},
		{Chat, `{"max_tokens":5,"n_predict":9,"n":3}`, 27},
		{Chat, `{}`, 1024},
		{Chat, `{"max_tokens":5,"n_predict":-1}`, 1024},
		{Chat, `{"max_tokens":1e18}`, 1024},
		{Chat, `{"max_output_tokens":1}`, 1024}, // llama.cpp ignores it here
		{Chat, `{"n":1e300}`, maxTokens},
		{Completions, `{"max_tokens":5,"prompt":["a,b",[1,2]],"best_of":2}`, 20},
		{Completions, `{"max_tokens":5,"prompt":[1,2,3]}`, 5},
		{Responses, `{"max_output_tokens":5}`, 5},
		{Messages, `{"max_tokens":5,"tools":[{"max_tokens":9}]}`, 5},
		{Embeddings, `{"input":["a","b"]}`, 0},
	} {
		if c, _, err := ReadCall(row.route, []byte(row.body)); err != nil || c.Estimate.Output != row.want {
			t.Errorf("%s: got %d, %v, want %d", row.body, c.Estimate.Output, err, row.want)
		}
	}
}

func TestEstimateOfInput(t *testing.T) {
	for _, row := range []struct {
		name, word string
		want       int64
	}{{"text", "AAAA", 100_018}, {"data", "the ", 100_018}, {"data", "AAAA", 2066}} {
		if got := estimateInput(fmt.Appendf(nil, `{%q:%q}`, row.name, strings.Repeat(row.word, 100_000))); got != row.want {
			t.Errorf("%s of %q: got %d, want %d", row.name, row.word, got, row.want)
		}
	}
}

func callError(body string) error {
	_, _, err := ReadCall(Chat, []byte(body))
	return err
}

func messageError(body string) error {
	_, err := ReadMessage([]byte(body))
	return err
}

func wantError(t *testing.T, read func(string) error, body, want string) {
	t.Helper()
	if err := read(body); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want an error with %q", body, err, want)
	}
}

func TestEverySpellingOfAFieldIsThatField(t *testing.T) {
	for _, row := range []struct {
		read   func(string) error
		format string
		names  []string
	}{
		{callError, `{%s}`, callFields},
		{callError, `{"stream":true,"stream_options":{%s}}`, []string{"include_usage"}},
		{messageError, `{%s}`, []string{"id", "method", "params"}},
		{messageError, `{"method":"tools\/call","params":{%s}}`, []string{"name"}},
	} {
		for _, name := range row.names {
			spellings := []string{name, name + `\u0000x`, strings.NewReplacer("_", "", "s", "ſ", "k", "\u212a").Replace(name)}
			for i, c := range name {
				spellings = append(spellings, fmt.Sprintf(`%s\u%04x%s`, name[:i], c, name[i+1:]), name[:i]+strings.ToUpper(name[i:]))
			}
			for _, other := range spellings {
				for _, members := range []string{`"%[1]s":null,"x":"\\","%[2]s":1`, `"%[2]s" : 1 , "%[1]s":null`} {
					wantError(t, row.read, fmt.Sprintf(row.format, fmt.Sprintf(members, name, other)), name+" must appear once")
				}
			}
		}
	}
}

// Services accept these members, so they must not hide the members behind them.
func TestUnusualMembersAreSkipped(t *testing.T) {
	nested := strings.Repeat("[", 9999) + strings.Repeat("]", 9999)
	for _, members := range []string{`"a":1,"a":{"b":1,"b":2}`, `"\ud800":"\udc00"`, `"a":` + nested} {
		c, _, err := ReadCall(Chat, []byte(`{`+members+`,"model":"m","max_tokens":5}`))
		if err != nil || c.Model != "m" || c.Estimate.Output != 5 {
			t.Errorf("%.40s: got %+v, %v, want the model m and 5 tokens", members, c, err)
		}
	}
	wantError(t, callError, `{"a":[`+nested+`],"model":"m"}`, "one JSON value")
}

func TestMalformedRequests(t *testing.T) {
	for body, want := range map[string]string{
		``: "one JSON value", `{}{}`: "one JSON value", "{\"a\":\"\xff\"}": "UTF-8", `[{}]`: "one JSON object",
		`{"a":1,}`: "one JSON value", `{"a":1]`: "one JSON value", `{1:1}`: "one JSON value", "\v{}": "one JSON value",
		`{"Model":"a"}`: "exactly that name", `{"model":["a"]}`: "a string", `{"model":"a "}`: "white space", `{"stream":1}`: "true or false",
		`{"n":"2"}`: "a number", `{"n":-2}`: "negative", `{"stream":true,"stream_options":[]}`: "one JSON object",
	} {
		wantError(t, callError, body, want)
	}
	wantError(t, messageError, `[{"method":"ping"}]`, "one JSON object")
	wantError(t, messageError, `{"method":"tools/call","params":["a"]}`, "one JSON object")
	wantError(t, messageError, `{"method":"tools/call","params":{}}`, "names no tool")
}

// Package json finds the same values in a request, and no change in what is sent but include_usage.
func FuzzRequest(f *testing.F) {
	for _, options := range []string{
		`null`, `{ }`, `{"a":1}`, `{"include_usage":null}`, `{"include_usage" : false }`, `{` + usageOption + `}`,
	} {
		f.Add(` {"a":["}\"",{}], "stream_options": ` + options + ` ,"stream":true}`)
	}
	f.Add("\n" + `{"m\u006fdel":"\u0061","stream":true} `)
	f.Add(`{"id":"1","method":"tools/call","params":{"arguments":{"name":"b"},"name":"a"}}`)
	f.Fuzz(func(t *testing.T, body string) {
		decode := func(text string) (all map[string]any) {
			decoder := json.NewDecoder(strings.NewReader(text))
			decoder.UseNumber()
			_ = decoder.Decode(&all) // nil then differs from what is wanted
			return all
		}
		want := decode(body)
		m, err := ReadMessage([]byte(body))
		params, _ := want["params"].(map[string]any)
		if isCall := err == nil && want["method"] == "tools/call"; (isCall && params["name"] != m.Tool) || !json.Valid(m.Refusal(429, "")) {
			t.Errorf("got the message %+v", m)
		}
		c, sent, err := ReadCall(Chat, append(make([]byte, 0, len(body)+Growth), body...))
		if err != nil {
			return
		}
		model, _ := want["model"].(string)
		options, _ := want["stream_options"].(map[string]any)
		adds := want["stream"] == true && options["include_usage"] != true
		if adds && options == nil {
			want["stream_options"] = map[string]any{"include_usage": true}
		} else if adds {
			options["include_usage"] = true
		}
		if c.Model != model || c.addedUsage != adds || !reflect.DeepEqual(decode(string(sent)), want) || len(sent) > len(body)+Growth {
			t.Errorf("got %+v and %s, want %v", c, sent, want)
		}
	})
}
