package alert

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The states of a promise. It is [Pending] while traffic that breaks it has not lasted long enough to be a problem.
const (
	Holds   = "holds"
	Broken  = "broken"
	Skipped = "skipped" // it does not apply to this cluster
	Unknown = "unknown" // some nodes did not report on it
)

// A promise is something that holds in a healthy cluster.
type promise struct {
	text string
	// rules are those that break the promise, without the prefix Weir.
	rules string
	// needs is the metric of which some node must have a series. Without one, the promise is skipped for the reason
	// in otherwise. The zero expr needs nothing.
	needs     expr
	otherwise string
}

// promises are what "all is well" means. The last one stands for all rules that the others do not name.
var promises = []promise{
	{text: "there is a leader, and every voter and member responds and is ready", rules: "NoLeader NodeDown NodeMissing NotReady LinksFail IncompatibleRelease"},
	{
		text: "the cluster survives one more failure", rules: "NoLeader QuorumAtRisk",
		needs: spareVoters, otherwise: "it has a single node or voter",
	},
	{
		text: "each data directory is there and can be written", rules: "DataDirUnusable DiskFails LocalCopyStale",
		needs: dataDirUsable, otherwise: "no node has one, so a restart loses policies and counts",
	},
	{text: "no caller is being refused for its credential", rules: "CallerRefused ChecksUnauthenticated LoginsFail"},
	{text: "no key or certificate in use is about to expire", rules: "KeyExpires CertificateExpires"},
	{text: "no steady traffic goes to a domain without policies", rules: "UnknownDomain"},
	{text: "no domain's traffic lacks the attribute of a policy's key", rules: "AttributeMissing"},
	{text: "no policy is bypassed for more than a day", rules: "LongBypass"},
	{text: "no domain denies most checks after a recent edit", rules: "EditDenies"},
	{text: "the nodes agree in their settings", rules: "SettingsDiffer"},
	{
		text:  "the nodes agree in their policies and their version",
		rules: "NodesDisagree PoliciesDiffer PolicyFilesInvalid PolicyFilesDiffer Quarantined VersionsDiffer",
	},
	{text: "no node has a lasting trouble", rules: "Trouble"},
	{text: "no other alert reports a fault"},
}

// promisesOf returns the promises that a rule breaks.
func promisesOf(name string) (places []int) {
	for i, p := range promises {
		if slices.Contains(strings.Fields(p.rules), strings.TrimPrefix(name, "Weir")) {
			places = append(places, i)
		}
	}
	if places == nil {
		return []int{len(promises) - 1}
	}
	return places
}

// promises returns the state of each promise. missing are the members that have not answered.
func (r *round) promises(problems, pending []*weirv1.ClusterProblem, missing []string) []*weirv1.ClusterPromise {
	all := make([]*weirv1.ClusterPromise, len(promises))
	for i, p := range promises {
		all[i] = &weirv1.ClusterPromise{Text: p.text, State: Holds}
		switch {
		case len(missing) > 0:
			all[i].State, all[i].Note = Unknown, "not reported by "+strings.Join(missing, ", ")
		case p.needs.eval != nil && len(p.needs.eval(r)) == 0:
			all[i].State, all[i].Note = Skipped, p.otherwise
		}
	}
	markPromises(all, Pending, pending)
	markPromises(all, Broken, problems)
	return all
}

// markPromises gives a state to the promises that some problems break.
func markPromises(all []*weirv1.ClusterPromise, state string, found []*weirv1.ClusterProblem) {
	for _, p := range slices.Backward(found) { // the first one sets the note
		for _, promise := range all {
			if slices.ContainsFunc(promisesOf(p.GetName()), func(i int) bool { return promises[i].text == promise.GetText() }) {
				promise.State, promise.Note = state, p.GetCause()
			}
		}
	}
}

// Notes are what a node adds to its readings for a diagnosis. They are texts that no label of a metric may hold.
type Notes struct {
	NotReady       string              `json:"not_ready,omitempty"` // what the node lacks
	Leader         string              `json:"leader,omitempty"`    // the one that it knows
	Troubles       []condition.Trouble `json:"troubles,omitempty"`
	UnknownDomains []string            `json:"unknown_domains,omitempty"` // some that checks have named lately
	// Harmless has the troubles that are notes.
	Harmless []condition.Trouble `json:"harmless,omitempty"`
	// Settings has the settings in which the nodes must agree. A value that may be secret is "set", and one that is not
	// set is "".
	Settings map[string]string `json:"settings,omitempty"`
}

// notesOf returns the notes of the node that a problem names.
func (r *round) notesOf(pairs map[string]string) *Notes {
	return cmp.Or(r.notes[pairs[instance]], &Notes{})
}

func notReadyDetail(r *round, pairs map[string]string) string { return r.notesOf(pairs).NotReady }

// maxDomainsShown bounds the names in the cause of WeirUnknownDomain.
const maxDomainsShown = 8

func unknownDomainsDetail(r *round, _ map[string]string) string {
	var names []string
	for _, notes := range r.notes {
		names = append(names, notes.UnknownDomains...)
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > maxDomainsShown {
		names = append(names[:maxDomainsShown], "and more")
	}
	return strings.Join(names, ", ")
}

// lackingDetail names the policy that most of a domain's checks miss.
func lackingDetail(r *round, pairs map[string]string) (detail string) {
	most := 0.0
	for l, checks := range lackingByPolicy.eval(r) {
		if of := l.pairs(); of[domain] == pairs[domain] && checks > most {
			most, detail = checks, "policy "+of["policy"]+" needs "+of["attribute"]
		}
	}
	return detail
}

func keyDetail(r *round, pairs map[string]string) string {
	return "it expires in " + spanText(max(float64(int64(keyLeft.eval(r)[label("principal", pairs["principal"])])), 0))
}

// refusalAdvice explains the reasons of weir_caller_refusals_total.
var refusalAdvice = map[string]string{
	"expired":     "the credential has expired",
	"revoked":     "the key was revoked",
	"forbidden":   "it lacks the role limiter, or the domain",
	"missing":     "the calls have no credential",
	"malformed":   "the key is cut or mistyped",
	"unknown":     "this cluster does not know the credential",
	"unavailable": "the node cannot verify the credential",
	"certificate": "the client certificate has expired, or comes from another CA",
}

func refusalDetail(_ *round, pairs map[string]string) string { return refusalAdvice[pairs["reason"]] }

// settingDetail groups the nodes by their values of a setting, as in "on at n1, n2; off at n3".
func settingDetail(r *round, pairs map[string]string) string {
	name, digests := pairs["setting"], settingDigests.min(instance, "setting").eval(r)
	var order []float64
	nodes := map[float64][]string{}
	for _, id := range slices.Sorted(maps.Keys(r.notes)) {
		if digest, ok := digests[label(instance, id)+label("setting", name)]; ok {
			if nodes[digest] == nil {
				order = append(order, digest)
			}
			nodes[digest] = append(nodes[digest], id)
		}
	}
	var groups []string
	seen := map[string]bool{}
	for _, digest := range order {
		value := cmp.Or(r.notes[nodes[digest][0]].Settings[name], "not set")
		if seen[value] {
			value = "set differently"
		}
		seen[value] = true
		groups = append(groups, value+" at "+strings.Join(nodes[digest], ", "))
	}
	return strings.Join(groups, "; ")
}
