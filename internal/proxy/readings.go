package proxy

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// requiringReadings is a checker that refuses a path such as "//x/a", unless a node has counted it under each of its
// readings. The proxy does not when it decides by itself.
type requiringReadings struct{ client.Checker }

// Check returns the verdict on one request. The error of a refusal wraps its [urlpath.Cause].
func (c requiringReadings) Check(ctx context.Context, r client.Request) (client.Verdict, error) {
	var raw string
	for _, a := range r.Attributes {
		if a.Key == urlpath.RawAttribute {
			raw = a.Value
		}
	}
	target := targetOf(ctx.Value(exchangeKey{}).(*exchange).request)
	if cause := urlpath.RefusalWithoutReadings(target); cause != "" {
		own, noRoom := urlpath.Raw(target)
		if own != raw || noRoom != "" { // a source has replaced the path that the service gets
			return client.Verdict{}, refusalError(cause)
		}
	}
	cause := urlpath.RefusalWithoutReadings(strings.ReplaceAll(raw, "?", "%3F")) // a long path has been decoded
	if cause == "" {
		return c.Checker.Check(ctx, r)
	}
	// A peek comes first, so that a request that is then refused is not billed.
	v, err := c.Checker.Check(ctx, client.Request{Domain: r.Domain, Attributes: r.Attributes, Peek: true})
	if err == nil && v.PathReadings {
		v, err = c.Checker.Check(ctx, r)
	}
	if err == nil && v.PathReadings {
		return v, nil
	}
	if held := v.Permits(); len(held) > 0 {
		_, _ = c.Release(ctx, held...) // a permit that is not released expires
	}
	if status.Code(err) == codes.InvalidArgument && urlpath.CauseOf(err) == "" {
		return v, err
	}
	return client.Verdict{}, refusalError(cmp.Or(urlpath.CauseOf(err), cause))
}

// refusalError returns an error that [client.Middleware] turns into status 400.
func refusalError(cause urlpath.Cause) error {
	return fmt.Errorf("%w: %w", status.Error(codes.InvalidArgument, "the request is refused"), cause)
}
