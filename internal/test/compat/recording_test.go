//go:build slow

package compat

import (
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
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
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A scene is a cluster whose directories are recorded of each release.
type scene struct {
	name      string
	needs     string         // the word in releases.txt of the releases that have it
	nodes     int            // of three, the last one is killed early
	compacted bool           // raft has taken a snapshot on one node at least
	secured   bool           // it ran with TLS, gossip keys, auth and a data key
	recovered bool           // `weir cluster recover` has renamed the cluster, and has written a snapshot of raft
	cold      bool           // it has a cold snapshot and a backup, although its release keeps local copies
	signal    syscall.Signal // that ended the nodes
}

var scenes = []scene{
	{name: "one", nodes: 1, cold: true, signal: syscall.SIGTERM},
	{name: "one-compacted", nodes: 1, compacted: true, signal: syscall.SIGKILL},
	{name: "one-secured", needs: "secured", nodes: 1, secured: true, recovered: true, cold: true, signal: syscall.SIGKILL},
	{name: "three", nodes: 3, signal: syscall.SIGTERM},
	{name: "three-compacted", needs: "large", nodes: 3, compacted: true, signal: syscall.SIGKILL},
	{name: "three-secured", needs: "secured", nodes: 3, secured: true, signal: syscall.SIGTERM},
}

// forScenes runs a parallel subtest for each of some scenes that the release has.
func (r release) forScenes(t *testing.T, some []scene, test func(t *testing.T, s scene)) {
	for _, s := range some {
		if r.has(s.needs) {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				test(t, s)
			})
		}
	}
}

func sceneNamed(name string) scene {
	return scenes[slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })]
}

// What the archive of a scene has beside the data directories n1, n2 and so on.
const (
	recordingFile = "recording.json"
	coldFolder    = "cold"   // the cold snapshot, if the release writes any
	backupFolder  = "backup" // what `weir snapshot save` read from the running cluster
	dataKeyFile   = "data.key"
)

// users are the keys of domain shop whose buckets are recorded.
var users = []string{"user-1", "user-2", "user-3", "user-4"}

// A recording says what a cluster held when it was stopped.
type recording struct {
	Time      time.Time
	Cluster   string
	Changes   []change
	Questions []question
	Keys      apiKeys
	// Local asks for what data directories hold, but not every backup: principals, audit records and statistics.
	Local []question
	// Quotas is nil if the release has none, and in a compacted scene.
	Quotas *quotaRecording `json:",omitempty"`
	// Plans is set in plansScene.
	Plans *planRecording `json:",omitempty"`
	// Histories is set in historiesScene.
	Histories *historyRecording `json:",omitempty"`
	// Regions has the region_addr of each region in regionsScene.
	Regions map[string]string `json:",omitempty"`
}

// A change is one version of a domain. No text stands for an emptied domain.
type change struct {
	Version                     uint64
	Domain, Text, Actor, Reason string
}

// A question is a call, and what the release answered. No service stands for Admin.
type question struct {
	Service, Call, Request string
	Answer                 any
}

// unpack returns a folder with the data directories of a scene, and its recording. The cold snapshot and the backup
// have a thousand files each, so they are unpacked only if with names their folders.
func (s scene) unpack(t *testing.T, r release, with ...string) (dir string, rec *recording) {
	t.Helper()
	f, err := os.Open(r.testdata(s.name + ".tar.gz"))
	must(t, err)
	defer func() { _ = f.Close() }() // only read
	archive, err := gzip.NewReader(f)
	must(t, err)
	dir = volume.InMemory(t)
	without := slices.DeleteFunc([]string{coldFolder, backupFolder}, func(f string) bool { return slices.Contains(with, f) })
	extract(t, archive, dir, without...)
	text, err := os.ReadFile(filepath.Join(dir, recordingFile))
	must(t, err)
	if r == first { // it hashed keys in another way, and stored nothing by that hash
		text = regexp.MustCompile(`"partition": \d+,`).ReplaceAll(text, nil)
	}
	must(t, json.Unmarshal(text, &rec))
	return dir, rec
}

// upgradeInPlace hides from a node that its data directory is a copy. It would take that for a backup, and mark its ledger.
func upgradeInPlace(t *testing.T, dataDir string) {
	marks, err := filepath.Glob(filepath.Join(dataDir, "raft", "written-*"))
	must(t, err)
	for _, mark := range marks {
		must(t, os.Remove(mark))
	}
}

// ask returns the answer of a node as JSON values.
func (q question) ask(t *testing.T, conn *grpc.ClientConn) (answer any, err error) {
	service := "weir.v1." + cmp.Or(q.Service, "Admin")
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service + "." + q.Call))
	must(t, err)
	method := found.(protoreflect.MethodDescriptor)
	in, out := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	must(t, protojson.Unmarshal([]byte(q.Request), in))
	if err := conn.Invoke(t.Context(), "/"+service+"/"+q.Call, in, out); err != nil {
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
		if record, ok := encodedRecord(want); ok {
			if record["domain"] == "llm" && record["id"] == "sk-1" { // the only recorded id that is an API key
				record["id"] = fmt.Sprintf("#sha256:%x", sha256.Sum256([]byte("sk-1")))
			}
			later, _ := encodedRecord(got)
			return lacks(path, later, record)
		}
		if got != want {
			return fmt.Errorf("%s is %v, want %v", path, got, want)
		}
	}
	return nil
}

// encodedRecord returns the JSON object that a field of bytes holds, such as a client's record.
func encodedRecord(value any) (record map[string]any, ok bool) {
	text, _ := value.(string)
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(decoded, &record)
	}
	return record, err == nil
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
