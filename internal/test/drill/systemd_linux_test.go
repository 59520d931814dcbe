//go:build slow

package drill

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/testenv"
)

// A unit runs the command of a file in deploy/systemd, with the notification socket and the journal that systemd would give it.
type unit struct {
	*process.Process
	t    *testing.T
	text string
	// dir stands for /etc/weir.
	dir     string
	options string // the value of $OPTIONS
	grpc    string
	socket  net.PacketConn
	journal string
}

// newUnit returns a unit whose node has the settings in a file, with free ports.
func newUnit(t *testing.T, name, settings string) *unit {
	t.Parallel()
	needBinary(t)
	text, err := os.ReadFile(filepath.Join("../../../deploy/systemd", name))
	must(t, err)
	u := &unit{t: t, text: string(text), dir: t.TempDir(), grpc: process.Addr(t)}
	u.append(settings, fmt.Sprintf("data_dir: %q\ngrpc_addr: %s\n", t.TempDir(), u.grpc))
	for _, setting := range []string{"http_addr", "peer_addr", "gossip_addr"} {
		u.append(settings, setting+": "+process.Addr(t)+"\n")
	}
	return u
}

func (u *unit) append(file, text string) {
	path := filepath.Join(u.dir, file)
	old, _ := os.ReadFile(path) // it may be new
	must(u.t, os.WriteFile(path, append(old, text...), 0o600))
}

func (u *unit) setting(name string) string {
	return regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindStringSubmatch(u.text)[1]
}

func (u *unit) start() {
	args := strings.Fields(strings.ReplaceAll(u.setting("ExecStart"), "$OPTIONS", u.options))[1:]
	for i := range args {
		args[i] = strings.Replace(args[i], "/etc/weir", u.dir, 1)
	}
	socket, err := net.ListenPacket("unixgram", filepath.Join(testenv.SocketDir(u.t), "notify"))
	must(u.t, err)
	u.t.Cleanup(func() { _ = socket.Close() })
	journal, err := os.Create(filepath.Join(u.t.TempDir(), "journal"))
	must(u.t, err)
	defer func() { _ = journal.Close() }()
	info, err := journal.Stat()
	must(u.t, err)
	stat := info.Sys().(*syscall.Stat_t)

	cmd := exec.Command(*binary, args...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket.LocalAddr().String(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
	cmd.Stderr = journal
	u.Process, u.socket, u.journal = process.Launch(u.t, cmd), socket, journal.Name()
}

func (u *unit) logged() string {
	text, err := os.ReadFile(u.journal)
	must(u.t, err)
	return string(text)
}

// await returns the status of the next notification that has a state, such as READY=1.
func (u *unit) await(state string) (status string) {
	u.t.Helper()
	must(u.t, u.socket.SetReadDeadline(time.Now().Add(poll.Patience)))
	for message := make([]byte, 4096); ; {
		n, _, err := u.socket.ReadFrom(message)
		if err != nil {
			u.t.Fatalf("no %s: %v\n%s", state, err, u.logged())
		}
		if status, ok := strings.CutPrefix(string(message[:n]), state+"\nSTATUS="); ok {
			return status
		}
	}
}

func (u *unit) stop() {
	u.t.Helper()
	must(u.t, u.Signal(syscall.SIGTERM))
	u.await("STOPPING=1")
	must(u.t, u.Wait())
}

// wantExit waits until the process has failed, and wants systemd to restart it or not.
func (u *unit) wantExit(restarts bool) {
	u.t.Helper()
	exit, failed := errors.AsType[*exec.ExitError](u.Wait())
	final := u.setting("RestartPreventExitStatus")
	if !failed || (strconv.Itoa(exit.ExitCode()) != final) != restarts {
		u.t.Errorf("it ended with %v, and only %s prevents a restart; want a restart: %v\n%s", exit, final, restarts, u.logged())
	}
}

func (u *unit) wantLogged(pattern string) {
	u.t.Helper()
	line := regexp.MustCompile("(?m)^" + pattern)
	poll.Eventually(u.t, "the journal to match "+pattern, func() error {
		if !line.MatchString(u.logged()) {
			return errors.New(u.logged())
		}
		return nil
	})
}

func TestUnitOfTheNode(t *testing.T) {
	u := newUnit(t, "weir.service", "weir.yaml")
	u.start()
	if status := u.await("READY=1"); status != "ready" {
		t.Errorf("the status is %q, want ready", status)
	}
	_, err := weir(t, "check", "unknown", "user=ann", "--addr", u.grpc)
	must(t, err)
	u.wantLogged("<4>.*domain without policies")
	u.wantLogged("<6>.*level=INFO")
	must(t, u.Signal(syscall.SIGQUIT)) // Go ends the process as after a panic
	u.wantExit(true)
	u.start()
	u.await("READY=1")
	u.stop()
}

func TestUnitFailsWithBadSettings(t *testing.T) {
	for setting, value := range map[string]string{"bucket_memroy": "1GiB", "notify": os.DevNull + "/file"} {
		t.Run(setting, func(t *testing.T) {
			u := newUnit(t, "weir.service", "weir.yaml")
			u.append("weir.yaml", setting+": "+value+"\n")
			u.start()
			u.wantExit(false)
			u.wantLogged("<3>.*" + setting)
		})
	}
}

func TestUnitStartsWhileTheNodeWaitsForOthers(t *testing.T) {
	u := newUnit(t, "weir.service", "weir.yaml")
	u.append("weir.yaml", "bootstrap_expect: 3\njoin: ["+process.Addr(t)+"]\n")
	u.start()
	if status := u.await("READY=1"); !strings.HasPrefix(status, "not ready: ") {
		t.Errorf("the status is %q, want what is missing", status)
	}
	u.stop()
}

func TestUnitOfTheProxy(t *testing.T) {
	u := newUnit(t, "weir-proxy.service", "proxy.yaml")
	listen := process.Addr(t)
	u.options = "--listen " + listen + " --upstream http://" + process.Addr(t)
	u.append("limits.yaml", "domain: shop\npolicies: [{name: all, key: [], limits: [{algorithm: fixed_window, rate: 9/d}]}]\n")
	wantStatus := func(want int) {
		t.Helper()
		u.start()
		u.await("READY=1")
		res, err := (&http.Client{Timeout: poll.Patience}).Get("http://" + listen)
		must(t, err)
		must(t, res.Body.Close())
		if res.StatusCode != want {
			t.Errorf("status %d, want %d", res.StatusCode, want)
		}
	}
	wantStatus(http.StatusBadGateway)
	_, err := weir(t, "lists", "put", "shop", "abusers", "127.0.0.1", "--of", "client_ip", "--action", "block", "--addr", u.grpc)
	must(t, err)
	u.stop()
	wantStatus(http.StatusTooManyRequests)
	u.stop()

	u.append("limits.yaml", "limit: 5\n")
	u.start()
	u.wantExit(false)
}

// Root has written to the directory of the unit's user, as a backup tool may.
func TestUnitNamesAFileOfAnotherUser(t *testing.T) {
	t.Parallel()
	needBinary(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root, to run the node as another user")
	}
	const nobody = 65534
	dir := testenv.SocketDir(t) // unlike t.TempDir, it has no parent that only root may enter
	program, data := filepath.Join(dir, "weir"), filepath.Join(dir, "data")
	must(t, exec.Command("install", "-m", "755", *binary, program).Run())
	must(t, errors.Join(os.Chmod(dir, 0o755), os.Mkdir(data, 0o700), os.Chown(data, nobody, nobody)))
	must(t, os.WriteFile(filepath.Join(data, "node.json"), nil, 0o600))
	cmd := exec.CommandContext(t.Context(), program, "serve", "--data-dir", data, "--grpc-addr", process.Addr(t),
		"--http-addr", process.Addr(t), "--peer-addr", process.Addr(t), "--gossip-addr", process.Addr(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	out, err := cmd.CombinedOutput()
	if want := `node.json belongs to user root.*chown -R \w+: ` + data; !regexp.MustCompile(want).Match(out) {
		t.Errorf("the start ended with %v: %s\nwant %s", err, out, want)
	}
}
