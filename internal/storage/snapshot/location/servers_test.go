package location_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/location"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
)

// leastRights is the user that docs/persistence.md recommends.
const leastRights = "ACL SETUSER weir on >secret ~weir:* +hset +hget +hkeys +hdel +pexpire +select +cluster|slots +command +asking"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, text string) snapshot.Store {
	t.Helper()
	at, err := location.Parse(text)
	must(t, err)
	store := at.Open()
	t.Cleanup(func() { must(t, store.Close()) })
	return store
}

// do sends commands that must succeed.
func do(t *testing.T, server *snapshottest.Redis, commands ...string) {
	t.Helper()
	for _, command := range commands {
		if answer := server.Do(t, strings.Fields(command)...); strings.HasPrefix(answer, "-") {
			t.Fatalf("%s: %s", command, answer)
		}
	}
}

func port(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }

// write returns a function that stores a value in each of 20 groups.
func write(t *testing.T, store snapshot.Store) func() error {
	var values []snapshot.Value
	for i := range 20 {
		values = append(values, snapshot.Value{Group: fmt.Sprint(i), Name: "a", Data: []byte("b")})
	}
	return func() error { return store.Put(t.Context(), values) }
}

// certificate writes a self-signed certificate of 127.0.0.1 and its key, and returns their files.
func certificate(t *testing.T) (cert, key string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: rand.Text()}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC), NotBefore: time.Unix(0, 0),
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	cert, key = filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o600))
	must(t, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	return cert, key
}

// Redis wants a certificate of its clients by default. New files are used without a restart.
func TestClientCertificate(t *testing.T) {
	t.Parallel()
	cert, key := certificate(t)
	known, knownKey := certificate(t)
	mine, myKey := certificate(t)
	addr := freeaddr.Free(t)
	snapshottest.StartRedis(t, "--tls-port", port(addr), "--tls-cert-file", cert, "--tls-key-file", key,
		"--tls-ca-cert-file", known)
	place := "rediss://" + addr + "?ca=" + cert
	const reset, brokenPipe = "connection reset", "broken pipe" // these can arrive before the alert of TLS
	if err := write(t, open(t, place))(); !errtest.Contains(err, "certificate required", reset, brokenPipe) {
		t.Errorf("a write without a certificate: %v", err)
	}
	store := open(t, place+"&cert="+mine+"&key="+myKey)
	if err := write(t, store)(); !errtest.Contains(err, "unknown certificate authority", reset, brokenPipe) {
		t.Errorf("a write with an unknown certificate: %v", err)
	}
	must(t, os.Rename(known, mine))
	must(t, os.Rename(knownKey, myKey))
	snapshottest.Contract(t, store)

	for text, want := range map[string]string{
		place + "&cert=" + mine:                    "cert and key",
		place + "&key=" + myKey:                    "cert and key",
		place + "&cert=" + mine + "&key=" + key:    "does not match",
		"redis://a?cert=" + mine + "&key=" + myKey: "give rediss://",
	} {
		if _, err := location.Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	cert, key := certificate(t)
	addr := freeaddr.Free(t)
	do(t, snapshottest.StartRedis(t, "--tls-port", port(addr), "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no"), leastRights)

	snapshottest.Contract(t, open(t, "rediss://weir:secret@"+addr+"/3?ca="+cert))
	if err := write(t, open(t, "rediss://"+addr))(); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("without the authority: %v, want the certificate refused", err)
	}
}

// The store writes to the primary that the sentinels name, also when that changes.
func TestSentinels(t *testing.T) {
	t.Parallel()
	first, second, sentinel := snapshottest.StartRedis(t), snapshottest.StartRedis(t), snapshottest.StartRedis(t, "--sentinel")
	do(t, first, leastRights)
	do(t, second, leastRights)
	do(t, sentinel, "SENTINEL MONITOR main 127.0.0.1 "+port(first.Addr)+" 1")
	store := open(t, "redis://weir:secret@127.0.0.1:1,"+sentinel.Addr+"?master=main")
	snapshottest.Contract(t, store)

	first.Kill()
	do(t, sentinel, "SENTINEL REMOVE main", "SENTINEL MONITOR main 127.0.0.1 "+port(second.Addr)+" 1")
	poll.Eventually(t, "a write to the second primary", write(t, store))

	do(t, sentinel, "ACL SETUSER weir on >secret allchannels +@all", "ACL SETUSER default off")
	must(t, write(t, open(t, "redis://weir:secret@"+sentinel.Addr+"?master=main&sentinel_auth=true"))())

	own := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(own, []byte("other\n"), 0o600))
	guarded := snapshottest.StartRedis(t, "--sentinel")
	do(t, guarded, "SENTINEL MONITOR main 127.0.0.1 "+port(second.Addr)+" 1", "ACL SETUSER default resetpass >other")
	must(t, write(t, open(t, "redis://weir:secret@"+guarded.Addr+"?master=main&sentinel_password_file="+own))())
}

func TestRedisCluster(t *testing.T) {
	t.Parallel()
	bus := port(freeaddr.Free(t))
	a := snapshottest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
	b := snapshottest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", port(freeaddr.Free(t)))
	do(t, a, leastRights, "CLUSTER ADDSLOTSRANGE 0 8191")
	do(t, b, leastRights, "CLUSTER ADDSLOTSRANGE 8192 16383", "CLUSTER MEET 127.0.0.1 "+port(a.Addr)+" "+bus)
	store := open(t, "redis://weir:secret@"+a.Addr+"?cluster=true")
	poll.Eventually(t, "the servers to form a cluster", write(t, store))
	snapshottest.Contract(t, store)
	if x, y := a.Do(t, "DBSIZE"), b.Do(t, "DBSIZE"); x == ":0" || y == ":0" {
		t.Errorf("the servers have %s and %s keys, want some on each", x, y)
	}

	// A read follows the redirect for a slot that has moved.
	client := redis.NewClient(&redis.Options{Addr: b.Addr})
	defer func() { must(t, client.Close()) }()
	id, err := client.ClusterMyID(t.Context()).Result()
	must(t, err)
	move := "CLUSTER SETSLOT 3300 NODE " + id // the slot of the tag b
	must(t, client.Do(t.Context(), "CLUSTER", "BUMPEPOCH").Err())
	do(t, b, move)
	do(t, a, move)
	must(t, client.HSet(t.Context(), "weir:{b}", "name", "value").Err())
	if got, err := store.Get(t.Context(), "{b}", "name"); string(got) != "value" || err != nil {
		t.Errorf("after a move: %q, %v", got, err)
	}
}

// No server redirects a client whose primary is gone, and the library by itself asks for the slots
// only once a minute.
func TestRedisClusterFailover(t *testing.T) {
	t.Parallel()
	bus := port(freeaddr.Free(t))
	primary := snapshottest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
	next := snapshottest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", port(freeaddr.Free(t)))
	do(t, primary, leastRights, "CLUSTER ADDSLOTSRANGE 0 16383", "CONFIG SET repl-diskless-sync-delay 0")
	do(t, next, leastRights, "CLUSTER MEET 127.0.0.1 "+port(primary.Addr)+" "+bus)
	client := redis.NewClient(&redis.Options{Addr: primary.Addr})
	defer func() { must(t, client.Close()) }()
	id, err := client.ClusterMyID(t.Context()).Result()
	must(t, err)
	poll.Eventually(t, "a replica", poll.True(func() bool { return next.Do(t, "CLUSTER", "REPLICATE", id) == "+OK" }))
	store := open(t, "redis://weir:secret@"+primary.Addr+","+next.Addr+"?cluster=true")
	poll.Eventually(t, "a write to the first primary", write(t, store))

	primary.Kill()
	do(t, next, "CLUSTER FAILOVER TAKEOVER")
	poll.Within(t, 30*time.Second, "a write to the second primary", write(t, store))
}

// A new password in the file is used without a restart.
func TestPasswordChanges(t *testing.T) {
	t.Parallel()
	server, path := snapshottest.StartRedis(t), filepath.Join(t.TempDir(), "password")
	do(t, server, leastRights)
	must(t, os.WriteFile(path, []byte("secret\n"), 0o600))
	at, err := location.Parse("redis://weir@" + server.Addr)
	must(t, err)
	must(t, at.SetPasswordFile(path))
	store := at.Open()
	defer func() { must(t, store.Close()) }()
	must(t, write(t, store)())

	do(t, server, "ACL SETUSER weir resetpass >next", "CLIENT KILL USER weir")
	if err := write(t, store)(); !errtest.Contains(err, "WRONGPASS") {
		t.Errorf("a write with the old password succeeded, or the error is wrong: %v", err)
	}
	must(t, os.WriteFile(path, []byte("next\n"), 0o600))
	poll.Eventually(t, "a write with the new password", write(t, store))
}
