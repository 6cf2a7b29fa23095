"""The parts of the soak that `make release-test` runs, by what they show. Together they take at most four hours on two cores."""

SHOWN_BY = {
    "all that CI runs": "test-all",
    "the simulator": "sim sim-dense sim-plain sim-two sim-pairs sim-planted scenarios",
    "everything together": "story story-rooms",
    "P1": "kill-all power-xfs store store-two-disks four-wiped",
    "P2": "fencing nfs-fencing",
    "P3": "kernel-io kernel-io-6.1 kernel-io-planted posix-random size-seen",
    "P4": "kill-all async-commit",
    "P5": "kernel-io-partitions nfs-outage-site",
    "P6": "kill-one four-reboots rooms-link hung-relay-pairs",
    "P7": "any-page",
    "P8": "full-xfs remedies-space memory-short heavy-loads-short large-file-short",
    "P9": "tls sim-hostile nbd-limits",
    "P10": "outlive kernel-io-restarts nfs-outlive",
    "P11": "guest-quota damaged-project-disk",
    "P12": "restore restore-survivor sim-restore rescue",
    "P13": "snapshot-guest store-snapshots",
    "P14": "local-postgres local-guest",
    "P15": "safety-net backups-kills",
    "P16": "safety-net backup-nights",
    "P17": "safety-net trash-space",
    "P18": "safety-net notified-faults alerts",
    "P19": "any-page marked-catalog idle-disk-dies",
    "upgrades from every release": "upgrade upgrade-b19c7470 upgrade-0a1e1cad upgrade-b82d76bf upgrade-oldest upgrade-first "
                                   "upgrade-classes upgrade-status upgrade-guest",
    "the package": "package join systemd",
    "hypervisors": "migration-anywhere nfs-3-4.2 nbd-libvirt proxmox-guests proxmox-9",
    "failover of guests": "pacemaker pacemaker-checks pacemaker-migrations",
}
PARTS = list(dict.fromkeys(" ".join(SHOWN_BY.values()).split()))
