//go:build slow

package release

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// only returns the one file that matches a pattern.
func only(t *testing.T, pattern ...string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s matches %v, %v; want one file", pattern, files, err)
	}
	return files[0]
}

// withoutPath runs commands in a folder, and lets them find no other program.
func withoutPath(t *testing.T, dir string) runner {
	return func(args ...string) *exec.Cmd {
		cmd := host(t)(args...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=/nonexistent", "SSL_CERT_FILE=/dev/null", "SSL_CERT_DIR=/nonexistent"}
		return cmd
	}
}

// hasNotices checks that a file of notices names Go and each module of a binary.
func hasNotices(t *testing.T, binary, file string) {
	t.Helper()
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	notices, wanted := read(t, file), []string{"The Go Authors", "Mozilla Public License", "--- NOTICE"}
	for _, module := range info.Deps {
		wanted = append(wanted, "=== "+module.Path+" "+module.Version+"\n")
	}
	for _, want := range wanted {
		if !strings.Contains(notices, want) {
			t.Errorf("%s lacks %q", file, want)
		}
	}
}

// servesOnceInstalled runs a program that asks a node of the testing helper twice, before and after the binary is installed.
func servesOnceInstalled(t *testing.T, run runner, install func(), program ...string) {
	t.Helper()
	out, _ := run(program...).CombinedOutput()
	contains(t, "the error without a binary", string(out), "install", "weir-bin")
	install()
	contains(t, "the verdicts", strings.ToLower(run.must(t, program...)), "true false")
}

func TestWheel(t *testing.T) {
	t.Parallel()
	artifact(t, "")
	dir := t.TempDir()
	python, weir := filepath.Join(dir, "bin", "python"), filepath.Join(dir, "bin", "weir")
	host(t).must(t, "python3", "-m", "venv", "--without-pip", dir)
	install := func(name string) {
		host(t).must(t, "python3", "-m", "pip", "--python", python, "install", "--pre", "--no-index", "--find-links", *release, name)
	}
	install("weir-client")
	servesOnceInstalled(t, withoutPath(t, dir), func() { install("weir-bin") }, python, "-c", `
from weir_client import Client, testing
with testing.serve() as url:
    weir = Client(url, domain="site", timeout=60)
    print(weir.limit("ann", "1/h").allowed, weir.limit("ann", "1/h").allowed)`)
	tryBinary(t, weir, withoutPath(t, dir))
	hasNotices(t, weir, only(t, dir, "lib/*/site-packages/weir_bin-*/licenses/THIRD_PARTY_NOTICES"))
}

func TestNpmPackage(t *testing.T) {
	t.Parallel()
	artifact(t, "")
	dir := t.TempDir()
	install := func(file string) {
		host(t).must(t, "npm", "install", "--prefix", dir, "--offline", "--no-audit", "--no-fund", only(t, *release, file))
	}
	install("weir-client-*.tgz")
	node := strings.TrimSpace(host(t).must(t, "node", "-p", "process.execPath"))
	servesOnceInstalled(t, withoutPath(t, dir), func() { install("weir-bin-linux-*.tgz") }, node, "--input-type=module", "-e", `
import { Client } from "weir-client";
import { serve } from "weir-client/testing";
const server = await serve();
const weir = new Client({ nodes: server.url, domain: "site", timeout: 60_000 });
console.log((await weir.limit("ann", "1/h")).allowed, (await weir.limit("ann", "1/h")).allowed);
await server.stop();`)
	weir := filepath.Join(dir, "node_modules", ".bin", "weir")
	tryBinary(t, weir, withoutPath(t, dir))
	hasNotices(t, weir, only(t, dir, "node_modules/weir-bin-*/THIRD_PARTY_NOTICES"))
}

func TestAnOldGoMakesNoRelease(t *testing.T) {
	cmd := host(t)("bash", "../../../deploy/release/build.sh", "release")
	cmd.Env = append(os.Environ(), "VERSION=v1.2.3", "LEAST_GO=1.100.0")
	out, _ := cmd.CombinedOutput()
	contains(t, "the output", string(out), "a release needs Go 1.100.0 or later")
}
