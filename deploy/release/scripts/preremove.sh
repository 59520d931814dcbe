#!/bin/sh
# Stops the node when the package is removed, and leaves it running during an upgrade.
#
# For a removal, dpkg passes "remove" and rpm passes 0.
set -e

case $1 in
remove | 0) ;;
*) exit 0 ;;
esac

# A unit that was installed by hand does not belong to the package.
if [ -d /run/systemd/system ] && [ ! -f /etc/systemd/system/weir.service ]; then
	systemctl disable --now weir.service || true
fi
