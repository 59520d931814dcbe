package client

import (
	"context"
	"sync"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A checkMessage is a CheckRequest with the memory of its parts, so that it can be filled again without allocating.
type checkMessage struct {
	request    weirv1.CheckRequest
	attributes []weirv1.Attribute
	limit      *weirv1.InlineLimit
}

// An inProcessCall has the messages of a check at the node of this process, which keeps neither.
type inProcessCall struct {
	checkMessage
	response weirv1.CheckResponse
}

var inProcessCalls = sync.Pool{New: func() any { return new(inProcessCall) }}

// ask has a node decide a request, and writes its verdict to v. The description is nil unless the request is remembered.
func (c *Client) ask(ctx context.Context, r *Request, v *Verdict) (*weirv1.Description, error) {
	if c.link == nil {
		response, err := c.nodes.Ask(ctx, "check", r.proto(), c.late)
		if err != nil {
			return nil, err
		}
		*v = verdict(response)
		return response.GetDescription(), nil
	}
	call := inProcessCalls.Get().(*inProcessCall)
	defer inProcessCalls.Put(call)
	r.fill(&call.checkMessage)
	call.response = weirv1.CheckResponse{}
	if err := c.nodes.AskInProcess(ctx, "check", &call.request, &call.response); err != nil {
		return nil, err
	}
	*v = verdict(&call.response)
	return call.response.GetDescription(), nil
}
