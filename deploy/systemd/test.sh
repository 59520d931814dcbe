#!/usr/bin/env bash
# Runs weir.service under a real systemd: the installation of docs/install.md, a crash, restarts with bad settings, and a
# recovery by root. It then runs weir-proxy.service.
# The container has no network. Its image is made once with debootstrap.
#
#   deploy/systemd/test.sh BINARY     needs root, Docker and debootstrap; MIRROR names another Debian mirror
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
binary=$(realpath "$1")
image=weir-systemd-test:bookworm

if ! docker image inspect "$image" >/dev/null 2>&1; then
	root=$(mktemp -d)
	debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus bookworm "$root" "${MIRROR:-http://deb.debian.org/debian}"
	tar -C "$root" -c . | docker import - "$image"
	rm -rf --one-file-system "$root"
fi

# systemd needs the two capabilities for the unit's namespaces, and must write to the container's own control groups.
boot='if [ "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs ]; then
	mount -o remount,rw /sys/fs/cgroup
else
	umount -R /sys/fs/cgroup
fi
exec /sbin/init'
container=$(docker run -d --network none --cgroupns private --cap-add SYS_ADMIN --cap-add SYS_PTRACE \
	--tmpfs /run -e container=docker "$image" sh -c "$boot")
trap 'docker rm -f "$container" >/dev/null' EXIT

run() { docker exec "$container" sh -ec "$1"; }
step() { echo "== $1"; }
fail() {
	echo "FAILED: $1" >&2
	run 'journalctl -u weir -u weir-proxy -n 30 --no-pager' >&2 || docker logs "$container" >&2
	exit 1
}
holds() { run "$1" || fail "$1"; }
await() {
	for _ in $(seq 60); do
		run "$1" >/dev/null 2>&1 && return
		sleep 0.5
	done
	fail "$1"
}

await 'systemctl is-active multi-user.target'
docker cp -q "$binary" "$container:/root/weir"
docker cp -q "$here" "$container:/root/systemd"

step "the node is ready when the start returns"
holds 'cd /root
useradd --system --user-group --no-create-home --shell /usr/sbin/nologin weir
install -m 755 weir /usr/local/bin/
install -D -m 644 systemd/weir.yaml /etc/weir/weir.yaml
install -d -o weir -g weir -m 700 /etc/weir/keys
install -m 644 systemd/weir.service /etc/systemd/system/
systemctl daemon-reload && systemctl enable --now weir
weir healthcheck
test "$(systemctl show -P StatusText weir)" = ready'

step "the journal has priorities"
holds 'weir check unknown user=ann'
await 'journalctl -u weir -p warning | grep "domain without policies"'
holds '! journalctl -u weir -p warning | grep level=INFO'

step "a crash, which Go ends with exit code 2, is restarted"
holds 'systemctl kill -s QUIT weir'
await 'test "$(systemctl show -P NRestarts weir)" = 1 && weir healthcheck'

for bad in 'bucket_memroy: 1GiB' 'notify: /etc/hostname'; do
	step "the check finds '$bad', and a restart with it fails the unit"
	holds "echo '$bad' >>/etc/weir/weir.yaml; ! weir serve --check --config /etc/weir/weir.yaml"
	holds 'weir healthcheck'
	holds '! systemctl restart weir'
	sleep 3 # longer than RestartSec
	holds 'systemctl is-failed weir'
	holds "journalctl -u weir -p err | grep '${bad%%:*}'"
	holds "sed -i '\$d' /etc/weir/weir.yaml; weir serve --check --config /etc/weir/weir.yaml; systemctl restart weir; weir healthcheck"
done

step "two more nodes join, and are lost"
holds 'for n in 2 3; do
	systemd-run -q --unit n$n weir serve --node-id n$n --data-dir /var/lib/n$n --join 127.0.0.1:7946 \
		--grpc-addr 127.0.0.$n:7070 --peer-addr 127.0.0.$n:7071 --http-addr 127.0.0.$n:7072 --gossip-addr 127.0.0.$n:7946
done
echo "{domain: shop, policies: [{name: all, key: [], limits: [{algorithm: fixed_window, rate: 9/d}]}]}" >/root/shop.yaml
weir policy apply --yes /root/shop.yaml
weir cluster wait --members 3
systemctl kill -s KILL n2 n3'

step "without a quorum, the start returns and says what is missing"
holds 'systemctl restart weir; systemctl show -P StatusText weir | grep "not ready.*n2"'

step "root recovers the survivor, and the node starts"
holds 'systemctl stop weir
files() { find /var/lib/weir -printf "%p %u %s %T@\n" | sort; }
before=$(files)
weir cluster recover --dry-run --data-dir /var/lib/weir
test "$(files)" = "$before"
weir cluster recover --yes --data-dir /var/lib/weir
test -z "$(find /var/lib/weir ! -user weir)"
systemctl start weir
weir check shop | grep all'

step "a file of another user is named with its owner"
holds 'systemctl stop weir; chown root /var/lib/weir/node.json; ! systemctl start weir'
await 'journalctl -u weir -p err | grep "node.json belongs to user root.*chown -R weir: /var/lib/weir"'
step "the proxy listens when its start returns, and a block outlasts a restart"
holds 'cd /root; systemctl stop weir
install -m 644 systemd/weir-proxy.service /etc/systemd/system/
install -m 644 systemd/proxy.yaml /etc/weir/
sed s/:8000/:80/ systemd/proxy.env >/etc/weir/proxy.env
install -m 644 shop.yaml /etc/weir/limits.yaml
systemctl daemon-reload && systemctl enable --now weir-proxy
get() { bash -c "exec 3<>/dev/tcp/127.0.0.1/80; printf \"GET / HTTP/1.0\r\n\r\n\" >&3; head -1 <&3"; }
get | grep 502
weir lists put shop abusers 127.0.0.1 --of client_ip --action block
systemctl restart weir-proxy
get | grep 429'

step "a bad policy fails the proxy's unit"
holds 'echo "limit: 5" >>/etc/weir/limits.yaml; ! systemctl restart weir-proxy'
sleep 3 # longer than RestartSec
holds 'systemctl is-failed weir-proxy'
echo PASS
