"""A drill that runs on a bootstrapped machine, and the reports and warnings that it leaves."""

import json
import subprocess

from lab.install import cities as world
from lab.install.cities import expect
from cluster import wait_for

NO, FAILED, USAGE = (1,), (2,), (64,)
PATIENT = "--stall 10min"
LONG = f"--length 2min {PATIENT}"


def reports(host):
    return host.json("drill reports")


def warns(host, code, *words):
    wait_for(f"status to have {code} with {words}", lambda: any(
        c["code"] == code and all(w in c["text"] for w in words) and c["culprit"] and c["remedy"]
        for c in host.json("status").get("checks", ())), 120, 0.5)


def drill_warnings(host):
    return [c["code"] for c in host.json("status")["checks"] if c["code"].startswith("drill-")]


class Drill:
    """One drill now. A machine that is busy with other tests may be too late with a heartbeat or an election. That is a real
    fault, for which a drill rightly gives way: so undisturbed() starts another one."""

    def __init__(self, host, options):
        self.host = host
        self.process = subprocess.Popen(host.argv(f"echo $$ >/run/drill; exec distcloud --json drill now --yes {options}"),
                                        text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)

    def is_down(self, asker, *servers):
        """False if the drill has ended before the status had these as its own problems."""
        def seen():
            return set(servers) <= {p["server"] for p in asker.json("status").get("problems", ()) if p.get("drill")}
        wait_for(f"the drill to stop {servers}", lambda: self.process.poll() is not None or seen(), 120, 0.2)
        return self.process.poll() is None

    def report(self):
        said = self.process.communicate(timeout=800)[0]
        report = json.loads(said) if said else {"result": "skipped", "why": "it was refused"}
        codes = (int(report["result"] != "passed"),) if said else NO + FAILED     # the latter without a leader
        expect(self.process.returncode in codes, f"exit code {self.process.returncode}: {said}")
        print(report, flush=True)
        return report


def undisturbed(host, options, result, words="", meanwhile=None, servers=9):
    for _ in range(8):
        host.healthy(servers)
        drill = Drill(host, options)
        if meanwhile:
            meanwhile(drill)
        report = drill.report()
        if report["result"] == result and words in report["why"]:
            return report
        expect(report["result"] in ("skipped", "aborted"), f"{options}: not {result} with '{words}': {report}")
    raise world.Failure(f"{options}: never {result} with '{words}'")
