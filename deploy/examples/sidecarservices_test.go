//go:build slow && linux

package examples

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// errDenied is returned by a client that was told that it is over its limit.
var errDenied = errors.New("denied")

// A workload is what the clients of a service do.
type workload struct {
	// use does what an ordinary user does, and returns an error if a request failed or the data has changed.
	use func() error
	// greedy has the callers that exceed their limits.
	greedy []*greedyCaller
	// whileDenied runs once all of those have been denied, and finish at the end. Both may be nil.
	whileDenied, finish func()
}

// tool returns the command of a program of fetch-services.sh, with dir as its home and working directory.
func tool(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	path := process.Pinned(t, "../../dist/services/bin/"+name, "deploy/examples/fetch-services.sh")
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "USER=git", "PATH=" + filepath.Dir(path) + ":" + os.Getenv("PATH")}
	return cmd
}

func mustRun(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := process.Output(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func writeFile(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func portOf(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }

// request sends a request from the address 127.1.0.visitor, and wants a status.
func request(visitor int, method, url, body string, want int) error {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, 0, byte(visitor))}}
	client := &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}, Timeout: poll.Patience}
	resp, err := client.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	got, err := io.ReadAll(resp.Body)
	switch {
	case err != nil || resp.StatusCode == want:
		return err
	case resp.StatusCode == http.StatusTooManyRequests:
		return errDenied
	}
	return fmt.Errorf("%s %s: status %d, want %d: %.200s", method, url, resp.StatusCode, want, got)
}

const giteaSettings = `WORK_PATH = %[1]s
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = %[2]s
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 30000
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Warn
`

// startGitea starts Gitea with the private repository ann/shop, which bob may read, and the public carl/hot.
func startGitea(t *testing.T, addr string) *process.Process {
	dir := t.TempDir()
	settings := writeFile(t, dir, "app.ini", fmt.Sprintf(giteaSettings, dir, portOf(addr)))
	var account *syscall.Credential
	if os.Getuid() == 0 { // Gitea does not run as root
		const nobody = 65534
		account = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o711), os.Chown(dir, nobody, nobody), os.Chown(settings, nobody, nobody)); err != nil {
			t.Fatal(err)
		}
	}
	gitea := func(args ...string) *exec.Cmd {
		cmd := tool(t, dir, "gitea", append(args, "--config", settings)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: account}
		return cmd
	}
	mustRun(t, gitea("migrate"))
	for _, user := range []string{"ann", "bob", "carl", "dora"} {
		mustRun(t, gitea("admin", "user", "create", "--username", user, "--password", "password", "--email", user+"@example.com",
			"--must-change-password=false"))
	}
	server := process.Launch(t, gitea("web"))
	server.AwaitListener(t, addr)
	api := func(user string) string { return "http://" + user + ":password@" + addr + "/api/v1" }
	if err := errors.Join(
		request(1, "POST", api("ann")+"/user/repos", `{"name": "shop", "private": true, "default_branch": "main"}`, http.StatusCreated),
		request(1, "PUT", api("ann")+"/repos/ann/shop/collaborators/bob", `{"permission": "read"}`, http.StatusNoContent),
		request(1, "POST", api("carl")+"/user/repos", `{"name": "hot", "auto_init": true}`, http.StatusCreated),
	); err != nil {
		t.Fatal(err)
	}
	return server
}

func gitWorkload(t *testing.T, front string) workload {
	dir := t.TempDir()
	git := func(args string) error {
		_, err := process.Output(tool(t, dir, "git", strings.Fields("-c user.name=ann -c user.email=ann@example.com "+args)...))
		return err
	}
	if err := cmp.Or(git("init -b main work"), git("-C work commit --allow-empty -m first")); err != nil {
		t.Fatal(err)
	}
	// inTurn returns a function that gets each URL in turn.
	inTurn := func(visitor, want int, urls ...string) func(int) error {
		return func(n int) error {
			url := strings.NewReplacer("FRONT", front, "NUMBER", fmt.Sprint(n)).Replace(urls[n%len(urls)])
			return request(visitor, "GET", "http://"+url, "", want)
		}
	}
	const refs = "/info/refs?service=git-upload-pack"
	return workload{
		use: func() error {
			pushed := make([]byte, 1_200_000) // git sends more than 1 MiB in chunks
			_, _ = rand.Read(pushed)          // it never fails
			if err := cmp.Or(
				os.WriteFile(filepath.Join(dir, "work/file"), pushed, 0o600), os.RemoveAll(filepath.Join(dir, "copy")),
				git("-C work add file"), git("-C work commit --amend -m change"),
				git("-C work push --force http://ann:password@"+front+"/ann/shop.git main"),
				git("clone --branch main http://bob:password@"+front+"/ann/shop copy"),
			); err != nil {
				return err
			}
			if cloned, err := os.ReadFile(filepath.Join(dir, "copy/file")); !bytes.Equal(cloned, pushed) {
				return errors.Join(errors.New("the clone differs from the push"), err)
			}
			return nil
		},
		greedy: []*greedyCaller{
			{name: "a user", limit: 120, extra: 3, send: inTurn(2, 200, "carl:password@FRONT/api/v1/user", "Carl:password@FRONT/api/v1/user")},
			{name: "a repository", limit: 200, extra: 1, send: inTurn(3, 200, "FRONT/carl/hot"+refs, "FRONT/Carl/HOT"+refs, "FRONT/carl/h%6Ft"+refs)},
			{name: "that repository with .git", limit: 200, extra: 1, send: inTurn(4, 200, "FRONT/carl/hot.git"+refs)},
			// These failed logins exceed the limits of ann and of her repository, and must not use them up.
			{name: "invented names", limit: 600, extra: 7, send: inTurn(5, 401, "xNUMBER:x@FRONT/ann/shop.git"+refs, "ann:x@FRONT/ann/shop.git"+refs)},
		},
		whileDenied: func() {
			poll.Eventually(t, "git to report the denial", poll.True(func() bool {
				return strings.Contains(fmt.Sprint(git("ls-remote http://carl:password@"+front+"/ann/shop")), "error: 429")
			}))
			if err := request(5, "GET", "http://"+front+"/api/healthz", "", http.StatusOK); err != nil {
				t.Errorf("a health check from an address that is over its limit: %v", err)
			}
		},
	}
}

// startSeaweedFS starts an S3 server with the access keys ANN and CARL.
func startSeaweedFS(t *testing.T, addr string) *process.Process {
	dir := t.TempDir()
	const identity = `{"name": "%[1]s", "credentials": [{"accessKey": "%[1]s", "secretKey": "secret"}], "actions": ["Admin"]}`
	keys := writeFile(t, dir, "s3.json", `{"identities": [`+fmt.Sprintf(identity, "ANN")+","+fmt.Sprintf(identity, "CARL")+"]}")
	args := []string{
		"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=64",
		"-volume.max=32", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=" + keys, "-s3.port=" + portOf(addr), "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
	}
	for name := range strings.FieldsSeq("master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc s3.port.grpc") {
		args = append(args, "-"+name+"="+portOf(process.Addr(t)))
	}
	server := process.Launch(t, tool(t, dir, "weed", args...))
	server.AwaitListener(t, addr)
	direct := boto3(t, addr, "ANN")
	server.Await(t, "a bucket", func() error { return direct("create") })
	server.Await(t, "an upload", func() error { return direct("upload") })
	return server
}

// boto3 starts testdata/s3client.py, and returns a function that has it do one action.
func boto3(t *testing.T, addr, accessKey string) func(action string) error {
	cmd := tool(t, t.TempDir(), "python", must(filepath.Abs("testdata/s3client.py")), "http://"+addr, accessKey, "secret")
	in, out := must(cmd.StdinPipe()), bufio.NewScanner(must(cmd.StdoutPipe()))
	process.Launch(t, cmd)
	return func(action string) error {
		if _, err := fmt.Fprintln(in, action); err != nil || !out.Scan() {
			return errors.New("boto3 has ended")
		}
		switch out.Text() {
		case "ok":
			return nil
		case "429":
			return errDenied
		}
		return fmt.Errorf("%s: %s", action, out.Text())
	}
}

func s3Workload(t *testing.T, front string) workload {
	ann, carl := boto3(t, front, "ANN"), boto3(t, front, "CARL")
	return workload{
		use:    func() error { return ann("use") },
		greedy: []*greedyCaller{{name: "an access key", limit: 300, send: func(int) error { return carl("upload") }}},
	}
}

func startEtcd(t *testing.T, addr string) *process.Process {
	client, peer := "http://"+addr, "http://"+process.Addr(t)
	server := process.Launch(t, tool(t, t.TempDir(), "etcd", "--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer))
	server.AwaitListener(t, addr)
	return server
}

// etcdWorkload writes values, and wants one stream to deliver them all.
func etcdWorkload(t *testing.T, front string) workload {
	dir, written := t.TempDir(), ""
	etcdctl := func(args ...string) *exec.Cmd {
		return tool(t, dir, "etcdctl", append(args, "--endpoints", front, "--command-timeout=30s", "--dial-timeout=30s")...)
	}
	key := rand.Text()
	watch := process.Launch(t, etcdctl("watch", key, "--rev=1"))
	return workload{
		use: func() error {
			value := rand.Text()
			written += "PUT\n" + key + "\n" + value + "\n"
			_, putErr := process.Output(etcdctl("put", key, value))
			got, err := process.Output(etcdctl("get", key, "--print-value-only"))
			if got != value+"\n" {
				return errors.Join(fmt.Errorf("the value is %q, want %s", got, value), putErr, err)
			}
			return putErr
		},
		greedy: []*greedyCaller{{name: "a method", limit: 20, send: func(int) error {
			_, err := process.Output(etcdctl("del", "other"))
			if err != nil && strings.Contains(err.Error(), "ResourceExhausted") {
				return errDenied
			}
			return err
		}}},
		finish: func() {
			watch.Await(t, "the stream to have all values", poll.True(func() bool { return watch.Logged() == written }))
		},
	}
}
