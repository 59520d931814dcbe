package member

import (
	"log/slog"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/statefile"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// testdata/v0.8.0 has state files that the binary of that release wrote as the node n4, which replaced the killed node n3.
func TestStateFilesOfAReleaseAreRead(t *testing.T) {
	dir := statefile.Dir{Path: "testdata/v0.8.0", Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	log := namedLog{awaited: dir.File("awaited", format.Awaited)}
	if got, want := log.Awaited(), "9bb0ad32ce62d42c"; got != want {
		t.Errorf("the awaited cluster is %q, want %q", got, want)
	}

	var saved weirv1.Roster
	dir.File("replaced", format.Replaced).Load(func(content []byte) error { return proto.Unmarshal(content, &saved) })
	got := rosterFromProto(&saved).Absences
	if len(got) != 1 || got[0].ID != "n3" || got[0].Successor != "n4" || got[0].Since == 0 || got[0].Until <= got[0].Since {
		t.Errorf("the absences are %+v, want n3 with the successor n4 and both its times", got)
	}
}
