"""Debian's PostgreSQL on a directory of the datastore, and a client that records what was confirmed to it."""

import glob
import os
import shutil
import subprocess
import threading
import time

from lab.durability.homes import Commit
from cluster import Failure, run, wait_for

PROGRAMS = max(glob.glob("/usr/lib/postgresql/*/bin/postgres"), default="").removesuffix("postgres")
AS_POSTGRES = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", "--pdeathsig", "keep"]
# Its processes and shared memory end with the first one, as they do with a machine.
ALONE = ["setpriv", "--pdeathsig", "KILL", "unshare", "--ipc", "--pid", "--fork", "--kill-child"]
ACCOUNTS = 2000
# Segments of 1 MiB are recycled, and so renamed, in every round. Few buffers make it write pages between checkpoints.
SETTINGS = """
listen_addresses = ''
dynamic_shared_memory_type = sysv
shared_buffers = 1MB
min_wal_size = 4MB
max_wal_size = 4MB
recovery_init_sync_method = syncfs
autovacuum = off
"""
SCHEMA = f"""
create extension amcheck;
create table commits (n int primary key, account int, filler text);
create index on commits (filler);
create table accounts (id int primary key, balance bigint, filler text);
create index on accounts (balance);
insert into accounts select i, 0, repeat('x', 400) from generate_series(0, {ACCOUNTS - 1}) i;
"""
COMMIT = ("with row as (insert into commits values ({n}, {account}, md5('{n}'))) "
          "update accounts set balance = balance + {n} where id = {account};\n")
UNBALANCED = """select count(*) from accounts left join (select account, sum(n) from commits group by account) c on account = id
                where balance <> coalesce(sum, 0)"""


class Postgres:
    def __init__(self, directory):
        """directory: outside of the datastore, for its socket and its log."""
        self.directory, self.process = directory, None
        os.makedirs(directory)
        shutil.chown(directory, "postgres")

    def create(self, data):
        """On the local disk first: initdb makes a thousand files one by one."""
        first = f"{self.directory}/first"
        run([*AS_POSTGRES, PROGRAMS + "initdb", "--no-sync", "--data-checksums", "--wal-segsize=1", "--locale=C", "-A", "trust",
             first], cwd="/")
        with open(f"{first}/postgresql.conf", "a") as f:
            f.write(SETTINGS)
        self.start(first)
        self.wait_ready()
        self.sql(SCHEMA)
        self.sql("alter database template0 is_template false", "drop database template0",
                 "alter database template1 is_template false", "drop database template1", "checkpoint")
        self.kill()
        run(["sh", "-ec", 'mkdir -m 700 "$1"; cd "$0"; find . -type d -exec mkdir -p "$1/{}" ";"; '
             'find . -type f | xargs -P 16 -I {} cp {} "$1/{}"; find "$1" | xargs -P 16 -n 16 chown postgres:; sync -f "$1"',
             first, data])
        shutil.rmtree(first)

    def start(self, data):
        with open(f"{self.directory}/postgres.log", "a") as log:
            self.process = subprocess.Popen([*ALONE, *AS_POSTGRES, PROGRAMS + "postgres", "-D", data, "-k", self.directory],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/")

    def argv(self, program, *words):
        return [PROGRAMS + program, "-h", self.directory, "-U", "postgres", "-d", "postgres", *words]

    def is_ready(self):
        if self.process.poll() is not None:
            raise Failure(f"PostgreSQL has ended with {self.process.returncode}")
        return subprocess.run(self.argv("pg_isready", "-q")).returncode == 0

    def wait_ready(self):
        wait_for("PostgreSQL to accept connections", self.is_ready, 300, 0.3)

    def sql(self, *commands):
        return run(self.argv("psql", "-XAt", "-v", "ON_ERROR_STOP=1", *(f"--command={c}" for c in commands)), timeout=300)

    def kill(self):
        if self.process and self.process.poll() is None:
            with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
                for pid in f.read().split():
                    os.kill(int(pid), 9)
            self.process.wait(120)

    def last_left(self, *relations):
        """The number of the last commit. All before it are there and whole, and pg_amcheck finds no fault in these relations."""
        run(self.argv("pg_amcheck", "--heapallindexed", "--parent-check", *relations), timeout=600)
        count, last, unbalanced = map(int, self.sql("select count(*) from commits", "select coalesce(max(n), 0) from commits",
                                                    UNBALANCED).split())
        if count != last or unbalanced:
            raise Failure(f"there are {count} commits up to number {last}, and {unbalanced} accounts do not match them")
        return last


class Client(threading.Thread):
    """Commits the numbers from `first` on, until the server is gone."""

    def __init__(self, postgres, first, pace):
        super().__init__(daemon=True)
        self.first, self.pace, self.confirmed, self.said = first, pace, {}, ""
        self.psql = subprocess.Popen(postgres.argv("psql", "-X", "-v", "ON_ERROR_STOP=1"), stdin=subprocess.PIPE,
                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0)
        self.start()

    def run(self):
        with self.psql:
            while True:
                n, begin = self.first + len(self.confirmed), time.monotonic()
                self.psql.stdin.write(COMMIT.format(n=n, account=n * 37 % ACCOUNTS).encode())
                self.said = self.psql.stdout.readline().decode()
                if self.said != "UPDATE 1\n":
                    return
                self.confirmed[n] = Commit(begin, time.monotonic())
                time.sleep(self.pace)

    def goes_on(self, commits):
        wanted = len(self.confirmed) + commits
        wait_for("PostgreSQL to commit", lambda: len(self.confirmed) >= wanted or not self.is_alive(), 120)
        if not self.is_alive():
            raise Failure(f"a commit has failed: {self.said}")
