package grpcapi_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAStreamSharesDescriptionsOnRequest(t *testing.T) {
	bubble.Run(t, testAStreamSharesDescriptionsOnRequest)
}

func testAStreamSharesDescriptionsOnRequest(t *testing.T) {
	d := apitest.Open(t, hundredAnHour+"  - {name: teams, key: [team], limits: [{rate: 5/min, cost: 2}]}\n")
	stream, err := d.Client.CheckStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var requests []*weirv1.CheckRequest
	for _, attributes := range [][]string{
		{"user", "plain"}, {"user", "a"}, {"team", "a"}, {"user", "a", "team", "a"}, {"team", "b"}, {"user", "b"},
	} {
		r := apitest.Request("costs", attributes...)
		r.Peek, r.Describe = true, len(requests) > 0
		requests = append(requests, r)
	}
	ask := func(share bool) *weirv1.CheckStreamResponse {
		if err := stream.Send(&weirv1.CheckStreamRequest{Requests: requests, ShareDescriptions: share}); err != nil {
			t.Fatal(err)
		}
		out, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	shared, plain := ask(true), ask(false)
	sameAs := []uint32{0, 0, 0, 0, 3, 2}
	if !slices.Equal(shared.GetSameDescriptionAs(), sameAs) || plain.GetSameDescriptionAs() != nil {
		t.Fatalf("got %v with sharing and %v without, want %v and none", shared.GetSameDescriptionAs(), plain.GetSameDescriptionAs(), sameAs)
	}
	for i, earlier := range sameAs {
		got, want := shared.GetResponses()[i].GetDescription(), plain.GetResponses()[i].GetDescription()
		if (want != nil) != requests[i].GetDescribe() || (earlier > 0 && got != nil) {
			t.Errorf("verdict %d: got %v with sharing and %v without", i, got, want)
		}
		if earlier > 0 {
			got = shared.GetResponses()[earlier-1].GetDescription()
		}
		if !proto.Equal(got, want) {
			t.Errorf("verdict %d: got the description %v, want %v", i, got, want)
		}
	}
}
