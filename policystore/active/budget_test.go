package active

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/state"
)

// repeated returns a document of n policies with these fields, in which # is the policy's number.
func repeated(domain string, n int, fields string) state.Document {
	var text strings.Builder
	text.WriteString("domain: " + domain + "\npolicies:\n")
	for i := range n {
		text.WriteString(strings.ReplaceAll("- {name: p#, key: [], "+fields+"}\n", "#", strconv.Itoa(i)))
	}
	return state.Document{Domain: domain, Text: text.String()}
}

const oneLimit = "limits: [{algorithm: token_bucket, rate: 1/s}]"

func liveBytes() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestFootprint(t *testing.T) {
	sixteen := func(format string) string {
		var all []string
		for i := range 16 {
			all = append(all, fmt.Sprintf(format, i))
		}
		return strings.Join(all, ", ")
	}
	for _, fields := range []string{
		"match: {c: c#}, " + oneLimit,
		"limits: [" + sixteen("{name: l%d, algorithm: token_bucket, rate: 1/s}") + "]",
		"match: {c: [" + sixteen("v#x%d") + "]}, " + oneLimit,
		"match: {c: [" + sixteen("/#/*/%d/**") + "]}, " + oneLimit,
		"routes: [" + sixteen("GET /#/*/%d/**") + "], " + oneLimit,
		"match: {" + sixteen("a#x%d: b") + "}, " + oneLimit,
		`match: {c: c#}, when: 'attr["a"].matches("#[a-z]{1000}")', ` + oneLimit,
	} {
		before := liveBytes()
		doc, err := parse("", []byte(repeated("a", 200, fields).Text))
		if err != nil {
			t.Fatal(err)
		}
		snapshot, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
		if live, got := liveBytes()-before, footprint(doc); err != nil || got < live/2 || got > 2*live {
			t.Errorf("%.60s: footprint %d, but %d bytes are live (%v)", fields, got, live, err)
		}
		runtime.KeepAlive(snapshot)
	}
}

// committed returns the state after a change that no dry run has seen.
func committed(t *testing.T, st *state.State, docs ...state.Document) *state.State {
	t.Helper()
	entry, err := (&state.Change{Documents: docs}).Entry()
	if err != nil {
		t.Fatal(err)
	}
	st, _ = st.Apply(state.Position{Index: st.Index + 1}, entry)
	return st
}

// founded returns a compiler and the set of a cluster without policies.
func founded(t *testing.T, cfg Config) (*Compiler, *Set) {
	t.Helper()
	set, err := Empty()
	if err != nil {
		t.Fatal(err)
	}
	set.State.Identity.Cluster, cfg.Log = "c1", slog.New(slog.DiscardHandler)
	return NewCompiler(cfg), set
}

func TestMemoryBudget(t *testing.T) {
	const heavy = `match: {c: c#}, when: 'attr["a"].matches("#\\pL{900}")', ` + oneLimit // about 9 MiB
	cp, set := founded(t, Config{})
	if _, _, err := cp.Plan(set, set.State, state.Change{Documents: []state.Document{repeated("a", 20, heavy)}}); err == nil || !strings.Contains(err.Error(), "64 MiB") {
		t.Errorf("plan of one document with too many large patterns: %v", err)
	}
	var change state.Change
	for i := range 12 {
		change.Documents = append(change.Documents, repeated(fmt.Sprint("d", i), 5, heavy))
	}
	if err := cp.DryRun(set, set.State, &change).Err(); err == nil || !strings.Contains(err.Error(), "at most 256") {
		t.Errorf("dry run: %v, want a refusal for memory", err)
	}
	set = cp.Build(set, committed(t, set.State, change.Documents...), 0)
	if len(set.Docs) == 0 || len(set.Quarantined) == 0 || len(set.Docs)+len(set.Quarantined) != 12 {
		t.Errorf("%d documents in force, quarantined %v; want those beyond the budget quarantined", len(set.Docs), set.Quarantined)
	}
}

func TestTimeBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cp, set := founded(t, Config{BeforeCompile: func(docs []*document.Document) {
			if d := documentIn(docs, "slow"); d != nil && len(d.Policies) == 2 {
				time.Sleep(time.Hour)
			}
		}})
		defer cp.Wait()
		set = cp.Build(set, committed(t, set.State, repeated("slow", 1, oneLimit)), 0)
		change, began := state.Change{Documents: []state.Document{repeated("slow", 2, oneLimit), repeated("other", 1, oneLimit)}}, time.Now()
		if err := cp.DryRun(set, set.State, &change).Err(); !errtest.Contains(err, "takes longer than") || time.Since(began) != compileTime {
			t.Errorf("dry run: %v after %v, want a refusal after %v", err, time.Since(began), compileTime)
		}
		set = cp.Build(set, committed(t, set.State, change.Documents...), 0)
		if _, held := set.quarantine("slow", 2); !held || len(set.Docs) != 2 || set.Docs[0].Version != 2 || set.Docs[1].Version != 1 {
			t.Errorf("quarantined %v, %d documents; want other at version 2 and slow at 1", set.Quarantined, len(set.Docs))
		}
	})
}

// A node that starts finds the last good text behind any number of versions that are not admitted.
func TestVersionsThatAreNotAdmitted(t *testing.T) {
	cp, set := founded(t, Config{Admit: func(version bucket.PolicyVersion) error {
		if version > 1 {
			return errors.New("crashed")
		}
		return nil
	}})
	st := set.State
	for i := range 2 * maxEarlier {
		st = committed(t, st, repeated("shop", i+1, oneLimit))
	}
	if set = cp.Build(set, st, 0); len(set.Docs) != 1 || set.Docs[0].Version != 1 || len(set.Quarantined) != 1 {
		t.Errorf("%d documents, quarantined %v; want version 1 in force", len(set.Docs), set.Quarantined)
	}
}

func TestEmergencyBounds(t *testing.T) {
	if _, err := StartEmergency("large", time.Hour, []state.Document{repeated("shop", 1000, oneLimit)}, nil); err == nil || !strings.Contains(err.Error(), "64 KiB") {
		t.Errorf("an emergency of 70 kB: %v", err)
	}
	_, set := founded(t, Config{})
	st := set.State
	for i := range 17 {
		change, err := StartEmergency(fmt.Sprint("e", i), time.Hour, nil, []string{"shop/p0"})
		entry, failed := change.Entry()
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		var res state.Result
		if st, res = st.Apply(state.Position{Index: st.Index + 1}, entry); !errtest.ContainsIf(i == 16, res.Err(), "16 emergencies run") {
			t.Errorf("emergency %d: %v, want 16 at a time", i+1, res.Err())
		}
	}
}
