package cli

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

func planOf(head, limits string) string {
	return "domain: api\npolicies:\n  - {" + head + ", key: [client], limits: [" + limits + "]}\n"
}

func TestAnEditKeepsWhatWasUsed(t *testing.T) { bubble.Run(t, testAnEditKeepsWhatWasUsed) }

func testAnEditKeepsWhatWasUsed(t *testing.T) {
	n := serve(t, "--policies", file(t, "api.yaml", planOf("name: plan", "{rate: 1000/month}")))
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.grpc)...) }
	apply := func(head, limits string, flags ...string) result {
		return at(append([]string{"policy", "apply", "--yes", file(t, "api.yaml", planOf(head, limits))}, flags...)...)
	}
	at("cluster", "wait").want(t, exitOK)
	at("check", "api", "client=acme", "--hits=400").want(t, exitOK, "600")

	at("clients", "put", "api", "initech", "--limit", "plan/1:rate=7000/month").want(t, exitOK)
	apply("name: plan", "{rate: 5000/s}, {rate: 1000/month}").want(t, exitError, "put the new limit last")
	apply("name: gold", "{rate: 1000/month}").want(t, exitError, "write id: plan on the policy gold")
	apply("name: gold, id: plan", `{name: pace, rate: 5000/s}, {name: "1", rate: 1000/month}`).want(t, exitOK)
	at("check", "api", "client=acme").want(t, exitOK, "599")
	at("check", "api", "client=initech").want(t, exitOK, "6,999")
	at("clients", "remove", "api", "initech").want(t, exitOK)

	// A limit may be renamed, unless a client has its own numbers for it.
	apply("name: gold, id: plan", `{name: burst, rate: 5000/s}, {name: "1", rate: 1000/month}`).want(t, exitOK)
	at("clients", "put", "api", "acme", "--limit", "gold/burst:rate=9000/s").want(t, exitOK)
	apply("name: pro, id: plan", `{name: burst, rate: 5000/s}, {name: "1", rate: 1000/month}`).want(t, exitError, "its policy is named pro now")
	renamed := `{name: pace, rate: 5000/s}, {name: "1", rate: 1000/month}`
	apply("name: gold, id: plan", renamed, "--usage", "reset").want(t, exitError, "clients with their own numbers or grants for it: 1")
	apply("name: gold, id: plan", renamed, "--force").want(t, exitOK)

	apply("name: gold", renamed, "--usage", "reset").want(t, exitOK)
	at("check", "api", "client=acme").want(t, exitOK, "999")

	// Another key refills the quota, and the plan says so. The rollback brings back the old counts.
	byTeam := file(t, "api.yaml", strings.Replace(planOf("name: gold", renamed), "[client]", "[client, team]", 1))
	at("policy", "apply", "--yes", byTeam).want(t, exitOK, "keys start fresh: the key's attributes change")
	at("policy", "rollback", "api", "--yes", "--reason=undo").want(t, exitOK)
	apply("name: silver", renamed).want(t, exitOK, "name: gold -> silver")
	at("check", "api", "client=acme").want(t, exitOK, "998")
	at("policy", "rollback", "api", "--yes", "--reason=undo").want(t, exitOK)
	at("check", "api", "client=acme").want(t, exitOK, "997")

	// Bills depend on the names and the key of a metered policy.
	const metered = "name: gold, meter: true"
	apply(metered, renamed).want(t, exitOK)
	apply("name: silver, meter: true", renamed).want(t, exitError, "write id: gold on the policy silver")
	byTeam = file(t, "api.yaml", strings.Replace(planOf(metered, renamed), "[client]", "[client, team]", 1))
	at("policy", "apply", "--yes", byTeam).want(t, exitError, "gold/1 (1000/month): its key is [client, team] now")
	at("policy", "apply", "--yes", "--force", byTeam).want(t, exitOK)
	at("policy", "rollback", "api", "--yes", "--reason=undo").want(t, exitOK)
	at("check", "api", "client=acme").want(t, exitOK, "996")
}

func TestAFollowedFileRefillsAQuotaOnlyByANewID(t *testing.T) {
	bubble.Run(t, testAFollowedFileRefillsAQuotaOnlyByANewID)
}

func testAFollowedFileRefillsAQuotaOnlyByANewID(t *testing.T) {
	path := file(t, "api.yaml", planOf("name: plan", "{rate: 1000/month}"))
	n := serve(t, "--policies", path, "--policies-follow")
	checkAfter := func(head, limits string) result {
		if err := os.WriteFile(path, []byte(planOf(head, limits)), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		return weir(t, "check", "api", "client=acme", "--hits=100", "--addr", n.grpc)
	}
	checkAfter("name: plan", "{rate: 1000/month}").want(t, exitOK, "900")
	checkAfter("name: plan", "{rate: 5000/s}, {rate: 1000/month}").want(t, exitOK, "800", "5,000")
	checkAfter("name: gold", "{rate: 1000/month}").want(t, exitOK, "700")
	checkAfter("name: gold, id: gold-2", "{rate: 1000/month}").want(t, exitOK, "900")
	checkAfter("name: gold", "{rate: 1000/month}").want(t, exitOK, "600") // a rollback

	// The counts of an hour follow their limit too.
	checkAfter("name: gold", "{rate: 500/h}").want(t, exitOK, "500")
	checkAfter("name: gold", "{rate: 5000/s}, {rate: 500/h}").want(t, exitOK, "5,000", "100")
}
