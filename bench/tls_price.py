"""The price of TLS: one cluster is measured in the clear and with TLS, in turns, and the median of each is shown."""

import os
import statistics

from cluster import run
from workloads import fio

ROUNDS = int(os.environ.get("ROUNDS", "3"))
FLUSH_MORE_MS, THROUGHPUT_LEFT, CIPHER_TIMES = 0.1, 0.9, 3
HEAD = "| workload | clear | TLS | times | bound | met |\n| --- | --- | --- | --- | --- | --- |"
WRITE, READ = "sequential write 4 MiB, MiB/s", "sequential read 4 MiB, O_DIRECT, MiB/s"
FLUSH, PROCESSOR = "4 KiB write + fdatasync, mean ms", "processor time of all servers for a written MiB, ms"
REPLICAS = 3


def cipher_ms():
    """For a MiB, in records of 16 KiB."""
    said = run(["openssl", "speed", "-mr", "-seconds", "1", "-bytes", "16384", "-evp", "aes-128-gcm"])
    return 1e3 * (1 << 20) / float(next(line for line in said.splitlines() if line.startswith("+F:")).split(":")[-1])


def processor_ms(cluster):
    ticks = 0
    for server in cluster.servers:
        with open(f"/proc/{server.pid()}/stat") as f:
            ticks += sum(map(int, f.read().rpartition(")")[2].split()[11:13]))
    return 1e3 * ticks / os.sysconf("SC_CLK_TCK")


def once(cluster, mount, directory, size, runtime):
    def job(unit, *options):
        return fio(mount, unit, options, directory, size, runtime)[0]

    before = processor_ms(cluster)
    found = {WRITE: job("MiB/s", "--rw=write", "--bs=4M", "--end_fsync=1")}
    found[PROCESSOR] = (processor_ms(cluster) - before) / (os.path.getsize(f"{mount}/bench") / (1 << 20))
    found[READ] = job("MiB/s", "--rw=read", "--bs=4M", "--direct=1")
    found[FLUSH] = 1e3 / job("iops", "--rw=randwrite", "--bs=4k", "--fdatasync=1", "--time_based")
    os.remove(f"{mount}/bench")
    return found


def rows(cluster, directory, size, runtime, links):
    """The lines of a table. links: the sites are 1 Gbit/s apart, where the bounds apply."""
    mount, clear, tls = cluster.mount(cluster.sites[0]), [], []
    for _ in range(ROUNDS):
        cluster.distcloud("cert", "withdraw")
        cluster.distcloud("cert", "withdraw")
        clear.append(once(cluster, mount, directory, size, runtime))
        cluster.demand_tls()
        tls.append(once(cluster, mount, directory, size, runtime))
    median = {name: [statistics.median(found[name] for found in side) for side in (clear, tls)] for name in clear[0]}
    bounds = {WRITE: (">=", THROUGHPUT_LEFT * median[WRITE][0]), FLUSH: ("<=", median[FLUSH][0] + FLUSH_MORE_MS)}
    yield HEAD
    for name, (a, b) in median.items():
        sign, bound = bounds[name] if links and name in bounds else ("", 0)
        met = "yes" if (b >= bound if sign == ">=" else b <= bound) else "NO"
        yield f"| {name} | {a:.2f} | {b:.2f} | {b / a:.2f} | " + (f"{sign} {bound:.2f} | {met} |" if sign else "| |")
    cipher, each = cipher_ms(), (median[PROCESSOR][1] - median[PROCESSOR][0]) / (2 * REPLICAS)
    yield (f"| a MiB at one end of a connection, ms: `openssl speed`, and here | {cipher:.2f} | {each:.2f} | "
           f"{each / cipher:.2f} | <= {CIPHER_TIMES * cipher:.2f} | {'yes' if each <= CIPHER_TIMES * cipher else 'NO'} |")
