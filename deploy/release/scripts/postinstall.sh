#!/bin/sh
# Makes the user and the directory of keys. It never starts or restarts the node: a first start
# founds a cluster, and the nodes of a cluster must restart one at a time.
#
# dpkg passes "configure" and the former version, if any. rpm passes 1, or more for an upgrade.
set -e

case $1 in
abort-*) exit 0 ;;
esac

# A unit with DynamicUser lends the name weir only while it runs, which must not count as a user.
export SYSTEMD_NSS_DYNAMIC_BYPASS=1
getent group weir >/dev/null || groupadd --system weir
getent passwd weir >/dev/null ||
	useradd --system --gid weir --home-dir /var/lib/weir --no-create-home --shell /usr/sbin/nologin weir
[ -e /etc/weir/keys ] || install -d -o weir -g weir -m 700 /etc/weir/keys

if [ -f /etc/systemd/system/weir.service ]; then
	echo "weir: /etc/systemd/system/weir.service overrides the package's unit, and may run another binary."
	echo "weir: To use the package's, remove that file and run: systemctl daemon-reload && systemctl reenable weir"
fi

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
if systemctl is-active --quiet weir.service; then
	echo "weir: The node keeps running its former version. Restart one node at a time:"
	echo "weir:   systemctl restart weir && weir cluster wait"
else
	echo "weir: To start a node with the settings in /etc/weir/weir.yaml: systemctl enable --now weir"
fi
