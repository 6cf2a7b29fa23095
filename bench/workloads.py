"""What the measurements do on a file system: fio jobs, and loops over small files."""

import json
import os
import shutil
import subprocess
import time

from cluster import Failure

FIO = [
    ("sequential write 4 MiB, MiB/s", "MiB/s", ["--rw=write", "--bs=4M", "--end_fsync=1"]),
    ("sequential read 4 MiB, cold, MiB/s", "MiB/s", ["--rw=read", "--bs=4M", "--invalidate=1"]),
    ("sequential overwrite 1 MiB, O_DIRECT, depth 16, MiB/s", "MiB/s",
     ["--rw=write", "--bs=1M", "--direct=1", "--iodepth=16", "--ioengine=libaio", "--end_fsync=1"]),
    ("4 KiB random write, O_DIRECT, depth 1, /s", "iops",
     ["--rw=randwrite", "--bs=4k", "--direct=1", "--time_based", "--end_fsync=1"]),
    ("4 KiB random write, O_DIRECT, depth 32, /s", "iops",
     ["--rw=randwrite", "--bs=4k", "--direct=1", "--iodepth=32", "--ioengine=libaio", "--time_based",
      "--end_fsync=1"]),
    ("4 KiB random read, O_DIRECT, depth 1, /s", "iops",
     ["--rw=randread", "--bs=4k", "--direct=1", "--time_based"]),
    ("4 KiB random read, O_DIRECT, depth 32, /s", "iops",
     ["--rw=randread", "--bs=4k", "--direct=1", "--iodepth=32", "--ioengine=libaio", "--time_based"]),
    ("4 KiB, 70 % random reads, 30 % writes, O_DIRECT, depth 1, /s", "iops",
     ["--rw=randrw", "--rwmixread=70", "--bs=4k", "--direct=1", "--ioengine=libaio", "--time_based"]),
    ("4 KiB, 70 % random reads, 30 % writes, O_DIRECT, depth 32, /s", "iops",
     ["--rw=randrw", "--rwmixread=70", "--bs=4k", "--direct=1", "--iodepth=32", "--ioengine=libaio",
      "--time_based"]),
    ("4 KiB write + fdatasync, /s", "iops",
     ["--rw=randwrite", "--bs=4k", "--fdatasync=1", "--time_based"]),
]


def drop_caches():
    os.sync()
    with open("/proc/sys/vm/drop_caches", "w") as f:
        f.write("3")


def slowest_second(log):
    """Operations in the slowest second of a job, from fio's log; the last one may not be whole."""
    with open(log) as f:
        seconds = [int(line.split(",")[1]) for line in f]
    os.remove(log)
    return min(seconds[:-1] or seconds, default=0)    # a job of one second may log none


def fio_jobs(path, size, jobs):
    """Runs jobs, each a list of options, one right after the other; what fio says of each."""
    command = ["fio", f"--filename={path}", f"--size={size}", "--ioengine=psync", "--output-format=json",
               "--randseed=7", *(word for options in jobs for word in ("--name=b", "--stonewall", *options))]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise Failure(f"fio: {done.stderr or done.stdout}")
    return json.loads(done.stdout[done.stdout.index("{"):])["jobs"]


def fio(directory, unit, options, scratch, size, seconds):
    """(value, p50 ms, p99 ms, slowest second) of one fio job on directory/bench; scratch: for its log."""
    drop_caches()
    log = os.path.join(scratch, "fio")
    # without --time_based all of the file, however long it takes
    timed = [f"--runtime={seconds}", f"--write_iops_log={log}", "--log_avg_msec=1000"]
    job = fio_jobs(f"{directory}/bench", size, [[*options, *(timed if "--time_based" in options else [])]])[0]
    side = job["read"] if "read" in options[0] else job["write"]
    if options[0] == "--rw=randrw":
        side = dict(job["read"], total_ios=job["read"]["total_ios"] + job["write"]["total_ios"])
    # a job that ends with fsync took until that was done
    seconds = max(job["job_runtime"] / 1000, 1e-9)
    value = side["io_bytes"] / seconds / (1 << 20) if unit == "MiB/s" else side["total_ios"] / seconds
    latency = job["sync"]["lat_ns"] if "--fdatasync=1" in options else side["clat_ns"]
    percentile = latency.get("percentile", {})
    return (value, percentile.get("50.000000", 0) / 1e6, percentile.get("99.000000", 0) / 1e6,
            slowest_second(log + "_iops.1.log") if "--time_based" in options else 0)


def create_share(path, count):
    """path: what the files' names begin with."""
    data = os.urandom(4096)
    for i in range(count):
        fd = os.open(f"{path}f{i}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        os.write(fd, data)
        os.close(fd)


def stat_share(path, count):
    for i in range(count):
        os.stat(f"{path}f{i}")


def at_once(call, paths, count):
    """call(path, count) by a process for each path; how many a second of all."""
    began, workers = time.monotonic(), []
    for path in paths:
        workers.append(os.fork())
        if workers[-1] == 0:
            call(path, count)
            os._exit(0)
    if any(os.waitpid(w, 0)[1] for w in workers):
        raise Failure(f"{call.__name__}: a process failed")
    return count * len(paths) / (time.monotonic() - began)


def create_files(directory, count, processes):
    """create + write 4 KiB + close, files a second, each process in a directory of its own: the kernel
    lets one at a time create in a directory. Then stat of them, at once and again."""
    paths = [f"{directory}/files/{i}/" for i in range(processes)]
    for path in paths:
        os.makedirs(path)
    created = at_once(create_share, paths, count)
    again = at_once(stat_share, paths, count)
    known = at_once(stat_share, paths, count)
    shutil.rmtree(f"{directory}/files")
    return created, again, known
