#!/bin/sh
# Data, keys, logs and their user stay, also after a purge: they may be a cluster's only copy.
set -e

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
if [ "$1" = purge ] && [ -d /var/lib/weir ]; then
	echo "weir: /var/lib/weir, /var/log/weir, /etc/weir/keys and the user weir are kept."
fi
if [ "$1" = purge ] && [ -d /var/lib/weir-proxy ]; then
	echo "weir: /var/lib/weir-proxy is kept."
fi
