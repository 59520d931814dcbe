package modelapi

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/jsonwalk"
)

// A Route is a kind of call that uses tokens.
type Route uint8

// The routes. The zero Route stands for all other requests.
const (
	Chat Route = iota + 1
	Completions
	Responses
	Embeddings
	Messages
)

// RouteOf returns the route of a POST to a path in lower case. Providers put different prefixes before the routes.
func RouteOf(path string) Route {
	switch {
	case strings.HasSuffix(path, "/chat/completions"):
		return Chat
	case strings.HasSuffix(path, "/completions"):
		return Completions
	case strings.HasSuffix(path, "/responses"):
		return Responses
	case strings.HasSuffix(path, "/embeddings"):
		return Embeddings
	case strings.HasSuffix(path, "/v1/messages"), path == "/messages": // those of OpenAI's threads use no tokens
		return Messages
	}
	return 0
}

var storedPath = regexp.MustCompile(`/(cancel|chat/completions/[^/]+)/?$`)

// RepeatsUsage reports whether a POST to a path in lower case returns a stored call, whose usage was counted before.
func RepeatsUsage(path string) bool {
	return storedPath.MatchString(path) && !strings.Contains(path, "/completions/batch")
}

// The numbers of an estimate. docs/models.md states them.
const (
	bytesPerToken = 4
	// templateTokens stands for the text that a server puts around a prompt.
	templateTokens = 16
	// mediaBytes is the most that an image or a file counts as. Its length says little of its tokens.
	mediaBytes = 8 << 10
	// defaultOutput is the estimate in tokens for a call without a maximum from 1 to maxOutput.
	defaultOutput = 1024
	maxOutput     = 128 << 10
	// maxTokens bounds every count, so that it is a valid cost.
	maxTokens = 1_000_000_000
)

// Growth is the most bytes that [ReadCall] adds to a body.
const Growth = len(usageOptions)

const (
	usageOption  = `"include_usage":true`
	usageOptions = `"stream_options":{` + usageOption + `},`
)

var (
	maximumFields = []string{"max_tokens", "max_completion_tokens", "max_output_tokens", "n_predict"}
	choiceFields  = []string{"n", "n_cmpl", "best_of"}
	callFields    = slices.Concat([]string{"model", "stream", "stream_options", "prompt"}, maximumFields, choiceFields)
	// honoured has the maximums that most servers of a route apply. The others can only raise an estimate.
	honoured = map[Route][]string{
		Chat: {"max_tokens", "max_completion_tokens"}, Completions: {"max_tokens"},
		Responses: {"max_output_tokens"}, Messages: {"max_tokens"},
	}
)

// Tokens are what a call uses. Input does not include Cached.
type Tokens struct{ Input, Cached, Output int64 }

// A Call is a request that uses tokens.
type Call struct {
	// Model is empty if the request names none.
	Model string
	// Choices is the number of outputs that the request asks for.
	Choices  int64
	Estimate Tokens
	Stream   bool

	// maxOutput is the request's maximum for all its outputs together, or 0 if it has none.
	maxOutput int64
	// capped is set if the estimate has a cap, and so may be far below the output.
	capped bool
	// background is set if the server may keep the output for a later request, which costs nothing.
	background bool
	// addedUsage is set if the server is asked for an event with usage that the client does not expect.
	addedUsage bool
}

// ReadCall reads a request, and returns the body to send in its place. That differs only if a stream would have no usage.
// It is changed in place if it has a spare capacity of [Growth].
func ReadCall(route Route, body []byte) (c Call, send []byte, err error) {
	f, err := readBody(body, slices.Concat(callFields, []string{"background"})...)
	if err != nil {
		return Call{}, nil, err
	}
	var badModel, badStream, badChoices error
	c.Model, badModel = f.text("model")
	c.Stream, badStream = f.flag("stream")
	c.Choices, badChoices = f.choices(route)
	each, bounded, badMaximum := f.maximum(route)
	if err := cmp.Or(badModel, badStream, badChoices, badMaximum); err != nil {
		return Call{}, nil, err
	}
	c.Estimate = Tokens{Input: estimateInput(body), Output: min(each*c.Choices, maxTokens)}
	if bounded {
		c.maxOutput = c.Estimate.Output
	}
	background, unclear := f.flag("background")
	c.background = background || unclear != nil
	if c.Stream && (route == Chat || route == Completions) {
		body, c.addedUsage, err = askForUsage(body, f)
	}
	return c, body, err
}

// CapOutput lowers the estimate to at most the given tokens for each output, unless the call runs in the background.
func (c *Call) CapOutput(tokens int64) {
	if c.background || c.Estimate.Output == 0 {
		return
	}
	c.capped = true
	c.Estimate.Output = min(c.Estimate.Output, min(tokens, maxTokens)*c.Choices)
}

func estimateInput(body []byte) int64 {
	size := len(body)
	if size <= mediaBytes {
		return int64(size/bytesPerToken + templateTokens)
	}
	var previous []byte
	for text := range jsonwalk.Strings(body) {
		switch string(previous) {
		case `"url"`, `"image_url"`, `"file_data"`, `"data"`:
			if !bytes.Contains(text, []byte(" ")) { // a document of plain text counts whole
				size -= max(len(text)-mediaBytes, 0)
			}
		}
		previous = text
	}
	return int64(size/bytesPerToken + templateTokens)
}

// maximum returns the estimate for one output, and whether the request bounds the output by that.
func (f fields) maximum(route Route) (tokens int64, bounded bool, err error) {
	if route == Embeddings {
		return 0, true, nil
	}
	bounded = slices.ContainsFunc(honoured[route], f.has)
	for _, name := range maximumFields {
		n, err := f.number(name)
		switch {
		case err != nil:
			return 0, false, err
		case n >= 1 && n <= maxOutput:
			tokens = max(tokens, count(n))
		case f.has(name):
			bounded = false
		}
	}
	if !bounded {
		tokens = max(tokens, defaultOutput)
	}
	return tokens, bounded, nil
}

// choices returns the number of outputs for all prompts together.
func (f fields) choices(route Route) (int64, error) {
	each := int64(1)
	for _, name := range choiceFields {
		n, err := f.number(name)
		if err != nil {
			return 0, err
		}
		if n < 0 { // it could wrap around to any number in the server
			return 0, fmt.Errorf("the JSON member %s must not be negative", name)
		}
		each = max(each, count(n))
	}
	var prompts int64
	if route == Completions {
		for name, item := range jsonwalk.Parts(f["prompt"]) {
			if name == nil && bytes.ContainsAny(item[:1], `"[{`) { // a list of numbers is one prompt
				prompts++
			}
		}
	}
	return min(each*max(prompts, 1), maxTokens), nil
}

func count(n float64) int64 { return int64(math.Ceil(min(max(n, 0), maxTokens))) }

// askForUsage sets stream_options.include_usage, and leaves all other bytes as they are.
func askForUsage(body []byte, f fields) (_ []byte, added bool, err error) {
	replace := func(part []byte, text string) []byte {
		at := cap(body) - cap(part) // part is a slice of body
		return slices.Replace(body, at, at+len(part), []byte(text)...)
	}
	object := f["stream_options"]
	switch string(object) {
	case "":
		return replace(bytes.TrimSpace(body)[:1], "{"+usageOptions), true, nil
	case "null":
		return replace(object, "{"+usageOption+"}"), true, nil
	}
	options, err := readObject("stream_options", object, "include_usage")
	if err != nil {
		return nil, false, err
	}
	asked, err := options.flag("include_usage")
	switch {
	case asked || err != nil:
		return body, false, err
	case options["include_usage"] != nil:
		return replace(options["include_usage"], "true"), true, nil
	case bytes.Contains(object, []byte(":")):
		return replace(object[:1], "{"+usageOption+","), true, nil
	}
	return replace(object, "{"+usageOption+"}"), true, nil
}
