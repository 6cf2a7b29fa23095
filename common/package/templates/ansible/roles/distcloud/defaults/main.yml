# The host that makes the cluster and invites the others. If it leaves or is lost, name another one of the cluster.
distcloud_first: "{{ groups['distcloud'][0] }}"
# Options of distcloud bootstrap or join for this host, such as [--site, nara, --data, /srv/disk1] or [--witness].
distcloud_options: []
# A package on the control node to install first. Without it, distcloud has to be installed already.
distcloud_package: ""
