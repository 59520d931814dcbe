package compat

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A scene is a cluster whose directories are recorded of each release.
type scene struct {
	name      string
	nodes     int            // of three, the last one is killed early
	compacted bool           // raft has taken a snapshot on one node at least
	signal    syscall.Signal // that ended the nodes
}

var scenes = []scene{
	{"one", 1, false, syscall.SIGTERM},
	{"one-compacted", 1, true, syscall.SIGKILL},
	{"three", 3, false, syscall.SIGTERM},
	{"three-compacted", 3, true, syscall.SIGKILL},
}

func sceneNamed(name string) scene {
	return scenes[slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })]
}

// What the archive of a scene has beside the data directories n1, n2 and so on.
const (
	recordingFile = "recording.json"
	coldFolder    = "cold" // the cold snapshot, if the release writes any
)

// users are the keys of domain shop whose buckets are recorded.
var users = []string{"user-1", "user-2", "user-3", "user-4"}

// A recording says what a cluster held when it was stopped.
type recording struct {
	Time      time.Time
	Cluster   string
	Changes   []change
	Questions []question
}

// A change is one version of a domain. No text stands for an emptied domain.
type change struct {
	Version                     uint64
	Domain, Text, Actor, Reason string
}

// A question is a call of weir.v1.Admin, and what the release answered.
type question struct {
	Call, Request string
	Answer        any
}

// unpack returns a folder with the directories of a scene, and its recording.
func (s scene) unpack(t *testing.T, r release) (dir string, rec *recording) {
	t.Helper()
	f, err := os.Open(r.testdata(s.name + ".tar.gz"))
	must(t, err)
	defer func() { _ = f.Close() }() // only read
	archive, err := gzip.NewReader(f)
	must(t, err)
	dir = volume.InMemory(t)
	extract(t, archive, dir)
	text, err := os.ReadFile(filepath.Join(dir, recordingFile))
	must(t, err)
	if r == first { // it hashed keys in another way, and stored nothing by that hash
		text = regexp.MustCompile(`"partition": \d+,`).ReplaceAll(text, nil)
	}
	must(t, json.Unmarshal(text, &rec))
	return dir, rec
}

// ask returns the answer of a node as JSON values.
func (q question) ask(t *testing.T, conn *grpc.ClientConn) (answer any, err error) {
	method := weirv1.File_weir_v1_admin_proto.Services().ByName("Admin").Methods().ByName(protoreflect.Name(q.Call))
	in, out := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	must(t, protojson.Unmarshal([]byte(q.Request), in))
	if err := conn.Invoke(t.Context(), "/weir.v1.Admin/"+q.Call, in, out); err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(out)
	must(t, err)
	return answer, json.Unmarshal(text, &answer)
}

// passing are the fields of answers that are not stored. They follow from the time or the running nodes, and
// the hash is only compared between nodes.
var passing = []string{"owner", "missing", "reset", "policy_hash"}

// lacks returns an error unless got has every field of want with its value. It may have more fields.
func lacks(path string, got, want any) error {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if err := lacks(path+"."+name, fields[name], value); err != nil && !slices.Contains(passing, name) {
				return err
			}
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			return fmt.Errorf("%s has %d items, want %d", path, len(items), len(want))
		}
		for i := range want {
			if err := lacks(fmt.Sprintf("%s[%d]", path, i), items[i], want[i]); err != nil {
				return err
			}
		}
	default:
		if got != want {
			return fmt.Errorf("%s is %v, want %v", path, got, want)
		}
	}
	return nil
}

// agree returns an error unless all nodes have the same policies at the same version.
func agree(t *testing.T, conns ...*grpc.ClientConn) error {
	var first string
	for i, conn := range conns {
		p, err := weirv1.NewAdminClient(conn).GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{})
		if err != nil {
			return err
		}
		if has := fmt.Sprint(p.GetPolicyVersion(), " ", p.GetPolicyHash()); i == 0 {
			first = has
		} else if has != first {
			return fmt.Errorf("nodes have version and hash %s and %s", first, has)
		}
	}
	return nil
}
