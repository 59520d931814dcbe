# Settings of a node under systemd: /etc/weir/weir.yaml. weir serve --help lists them all; its flags
# are spelt with underscores here. After a change:
#   weir serve --check --config /etc/weir/weir.yaml && systemctl restart weir
#
# This is a single node that answers on loopback only. For a node of a cluster, replace this file
# before the first start with cluster.yaml, which a package puts in /usr/share/weir.
data_dir: /var/lib/weir

# policies: /etc/weir/policies                 # a single node applies its edits at a start
# policies_follow: true                        # keeps the cluster equal to those files
# bucket_memory: 4GiB                          # about 10M buckets for each GiB
# http_addr: unix:/run/weir/http.sock          # for members of the group weir
# decision_log: /var/log/weir/decisions.jsonl
# snapshot: file:/srv/weir-snapshots           # make it first: install -d -o weir -m 700 /srv/weir-snapshots
