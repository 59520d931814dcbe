package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestClients(t *testing.T) { bubble.Run(t, testClients) }

func testClients(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.Addr)...) }
	at("clients", "put", "shop", "acme", "--tier", "gold", "--limit", "per-client/pace:rate=500/s", "--label", "region=eu", "--reason", "contract").want(t, exitOK, "policy version 8")
	at("clients", "put", "shop", "--domain", "x").want(t, exitOK, "policy version 9")
	at("clients", "put", "shop").want(t, exitUsage, "name the domain and the record")
	at("clients", "put", "shop", "a", "--limit", "pace").want(t, exitUsage, "gold-reads/pace:rate=500/s")
	at("clients", "put", "shop", "a", "--for", "1h").want(t, exitUsage, "--access")
	at("clients", "put", "shop", "a", "--expires", "tomorrow").want(t, exitUsage, "2027-01-31")
	at("clients", "put", "--domain", "shop", "mallory", "--access", "block", "--for", "1h").want(t, exitOK, "policy version 10")
	at("clients", "get", "shop", "acme").want(t, exitOK, `"tier": "gold"`, `"rate": "500/s"`, `"region": "eu"`, `"version": 8`)
	at("clients", "get", "shop", "nobody").want(t, exitError, `no client "nobody"`)
	at("clients", "list", "shop", "--access", "block").want(t, exitOK, "mallory", "block until")
	all := at("clients", "list", "shop", "-o", "json")
	if lines := strings.Count(all.out, "\n"); lines != 2 {
		t.Errorf("%d lines, want a record a line: %s", lines, all.out)
	}
	kept, _, _ := strings.Cut(all.out, "\n")
	at("clients", "apply", "-f", file(t, "clients.ndjson", kept+"\n"), "--replace", "shop").want(t, exitOK, "2 records written")
	at("clients", "get", "shop", "mallory").want(t, exitError, "no client")
	at("clients", "remove", "shop", "acme").want(t, exitOK, "policy version 12")
	at("clients", "remove", "shop", "acme").want(t, exitError, "no such record")
	at("clients", "apply", "-f", file(t, "bad.ndjson", "{}\n{\"domain\":\"shop\"}\n")).want(t, exitError, "bad.ndjson:1")
}

func TestLists(t *testing.T) { bubble.Run(t, testLists) }

func testLists(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.Addr)...) }
	at("lists", "put", "shop", "offices", "192.0.2.0/24", "--of", "client_ip").want(t, exitOK, "policy version 8")
	at("lists", "add", "shop", "offices", "192.0.2.7", "--except", "--for", "1h").want(t, exitOK, "policy version 9")
	at("lists", "add", "shop", "offices", "here").want(t, exitError, "here")
	at("lists", "add", "shop", "nowhere", "192.0.2.7").want(t, exitError, "nowhere")
	at("lists", "get", "shop", "offices").want(t, exitOK, `"value": "192.0.2.7"`, `"except": true`)
	at("lists", "remove", "shop", "offices", "192.0.2.7").want(t, exitOK)
	at("lists", "list").want(t, exitOK, "offices", "client_ip", "1")
	at("lists", "remove", "shop", "offices").want(t, exitOK)
	at("lists", "list").want(t, exitOK, "DOMAIN")
	documents, all := at("policy", "history").want(t, exitOK).out, at("policy", "history", "--with-records").want(t, exitOK).out
	if strings.Count(documents, "\n") >= strings.Count(all, "\n") {
		t.Errorf("the history has the changes of lists without --with-records:\n%s", documents)
	}
	at("policy", "history", "-o", "json").want(t, exitOK, `"kind": "lists"`)
}

func TestPublishedLists(t *testing.T) { bubble.Run(t, testPublishedLists) }

func testPublishedLists(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.Addr)...) }
	const text = `{"prefixes":[{"ip_prefix":"192.0.2.0/24","service":"S3"},{"ip_prefix":"198.51.100.0/24","service":"EC2"}]}`
	at("lists", "put", "shop", "s3", "--of", "client_ip", "-f", file(t, "a.json", text), "--select", "S3").want(t, exitOK, "1 value")
	at("lists", "add", "shop", "s3", "-f", file(t, "cut.json", text[:60])).want(t, exitError, "cut.json:1", "cut off")
	at("lists", "remove", "shop", "s3", "--select", "S3").want(t, exitUsage, "-f")
	at("lists", "get", "shop", "s3").want(t, exitOK, "192.0.2.0/24")
	at("lists", "put", "shop", "bot:oai-searchbot", "192.0.2.7", "--of", "client_ip").want(t, exitOK, "name it bot:searchbot")
}

func TestApplyNumbersARefusedRecordAmongAll(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], "domain: shop\npolicies: [{name: plan, key: [client], limits: [{rate: 9/h}]}]")
		var records strings.Builder
		for i := range 3000 { // two changes
			fmt.Fprintf(&records, `{"domain":"shop","id":"c%d","note":%q}`+"\n", i, strings.Repeat("x", 300))
		}
		records.WriteString(`{"domain":"shop","id":"last","limits":{"nope":{"h":{"rate":"1/h"}}}}`)
		weir(t, "clients", "apply", "-f", file(t, "clients.ndjson", records.String()), "--addr", c.Nodes[0].Addresses().GRPC).
			want(t, exitError, "of 3001 records were written", "record 3001: limits.nope")
	})
}
