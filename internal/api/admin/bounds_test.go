package admin_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Each document would take a hundred bytes once it is decoded.
func TestEmptyDocumentsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	bubble.Run(t, testEmptyDocumentsAreCountedBeforeTheyAreDecoded)
}

func testEmptyDocumentsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	const most = 1 << 19
	for n, want := range map[int]string{
		most / 4: "document 1: the document is empty", most: "no memory", most + 1: "fields", 4 * most: "fields",
	} {
		in := &weirv1.ApplyPoliciesRequest{}
		in.ProtoReflect().SetUnknown([]byte(strings.Repeat("\n\x00", n))) // field 1, of no bytes
		if _, err := d.Admin.ApplyPolicies(t.Context(), in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d empty documents: got %.200v, want %q", n, err, want)
		}
	}
}

func TestPartsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	bubble.Run(t, testPartsAreCountedBeforeTheyAreDecoded)
}

func testPartsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	stream, err := apitest.Open(t, apitest.Shop).Admin.ApplyPoliciesInParts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	part := &weirv1.ApplyPoliciesRequest{}
	part.ProtoReflect().SetUnknown([]byte(strings.Repeat("\n\x00", 1<<19+1)))
	_ = stream.Send(part) // the answer says why it failed
	if _, err := stream.CloseAndRecv(); err == nil || !strings.Contains(err.Error(), "more than 524288 fields") {
		t.Errorf("got %.200v, want a refusal for the number of fields", err)
	}
}
