package frameworks

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/client"
)

// Connect returns the service as a connect handler. The attribute path is the procedure, and a
// denial is resource_exhausted in the protocol that the caller speaks.
func Connect(weir client.Checker) http.Handler {
	order := func(context.Context, *emptypb.Empty) (*wrapperspb.StringValue, error) {
		return wrapperspb.String("ordered"), nil
	}
	limited := limit(weir, client.MiddlewareOptions{Denied: http.HandlerFunc(connectDenial)})
	return limited(connect.NewUnaryHandlerSimple("/shop.v1.Orders/Order", order))
}

func connectDenial(w http.ResponseWriter, r *http.Request) {
	_ = connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeResourceExhausted, errors.New("too many requests")))
}
