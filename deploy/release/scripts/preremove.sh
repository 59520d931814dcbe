#!/bin/sh
# Stops the node and the proxy when the package is removed, and leaves them running during an upgrade.
#
# For a removal, dpkg passes "remove" and rpm passes 0.
set -e

case $1 in
remove | 0) ;;
*) exit 0 ;;
esac

# A unit that was installed by hand does not belong to the package.
for unit in weir-proxy.service weir.service; do
	if [ -d /run/systemd/system ] && [ ! -f "/etc/systemd/system/$unit" ]; then
		systemctl disable --now "$unit" || true
	fi
done
