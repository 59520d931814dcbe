package admin

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ApplyPoliciesInParts is ApplyPolicies for a change that is larger than one message.
func (a *Admin) ApplyPoliciesInParts(stream weirv1.Admin_ApplyPoliciesInPartsServer) error {
	in, err := joinParts(stream)
	if err != nil {
		return err
	}
	out, err := a.ApplyPolicies(stream.Context(), in)
	if err != nil {
		return err
	}
	return stream.SendAndClose(out)
}

// joinParts merges the messages of a stream. While they arrive they count against the client's
// memory, and a client that takes longer than [admission.AnswerTimeout] is disconnected.
func joinParts(stream weirv1.Admin_ApplyPoliciesInPartsServer) (*weirv1.ApplyPoliciesRequest, error) {
	const documentBytes = 160 // of a decoded document, beside its texts
	hold := admission.Of(stream.Context()).Hold()
	hold.Sent()
	defer hold.Release()
	whole, size := &weirv1.ApplyPoliciesRequest{}, 0
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return whole, nil
		}
		if err != nil {
			return nil, err
		}
		n := proto.Size(part)
		if size += n; size > bounds.MaxChange {
			return nil, problem.Status(&limiter.Error{Code: problem.TooLarge, Field: "documents", Message: fmt.Sprintf("a change has at most %d MiB: apply fewer domains at a time", bounds.MaxChange>>20)})
		}
		if !hold.Require(int64(n + documentBytes*len(part.GetDocuments()))) {
			return nil, problem.Status(&limiter.Error{Code: limiter.Shed, Message: "the node has no memory for this change now: retry, apply fewer domains at a time, or raise request_memory"})
		}
		proto.Merge(whole, part)
	}
}
