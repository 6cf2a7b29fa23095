"""The options, the question, and the order of a run."""

import argparse
import fcntl
import os
import shlex
import signal
import sys
from functools import partial
from pathlib import Path
from typing import NoReturn

from acceptance import survey
from acceptance.cases import CASES
from acceptance.created import Created
from acceptance.disasters import DISASTERS, Power, check_conditions
from acceptance.fixture import FRONT_ENDS, Fixture
from acceptance.nodes import Cluster, Failure, Skipped, expect
from acceptance.report import Report

NAME = "distcloud-proxmox-test"


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(64, f"{NAME}: {message}; see {NAME} --help\n")


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = Parser(prog=NAME, allow_abbrev=False, epilog=f"The cases are {', '.join([*CASES, *DISASTERS])}. {NAME}(8) says more.",
                    description="Tests distcloud on nodes of Proxmox VE, with storages and guests of its own.")
    add = parser.add_argument
    add("--node", action="append", required=True, type=shlex.split, metavar="PREFIX",
        help="runs a command as root on a node, such as 'ssh root@pve1'; repeat it for each node")
    add("--other-node", action="append", type=shlex.split, metavar="PREFIX", help="a node of another cluster on the datastore")
    add("--power-off", metavar="COMMAND", help="cuts the power of {node} at once; only for an empty cluster")
    add("--power-on", metavar="COMMAND", help="switches {node} on")
    add("--case", action="append", choices=[*CASES, *DISASTERS], metavar="NAME", help="runs only these")
    add("--front-end", action="append", choices=FRONT_ENDS, help="uses only this one")
    add("--first-number", type=int, default=990000, metavar="VMID", help="of its guests; default 990000")
    add("--path", metavar="DIRECTORY", help="on the datastore, for its storages, if a node has several datastores")
    add("--no-kvm", action="store_true", help="emulates the guests' processors")
    add("--output", type=Path, default=Path(NAME), metavar="DIRECTORY",
        help=f"for the report, and the record of what it has created; default ./{NAME}")
    add("--clean", action="store_true", help="only removes what an interrupted run has left")
    add("--yes", action="store_true", help="does not ask")
    options = parser.parse_args(arguments)
    commands = [command for command in (options.power_off, options.power_on) if command is not None]
    if len(commands) == 1 or not all("{node}" in command for command in commands):
        parser.error("--power-off and --power-on go together, and each must have {node} in it")
    if not all(options.node + (options.other_node or [])):
        parser.error("a prefix is empty: that of this machine is env")
    if not 100 <= options.first_number <= 999_000_000:
        parser.error("--first-number is from 100 to 999000000")
    if options.path is not None and not os.path.isabs(options.path):
        parser.error("--path takes an absolute path")
    return options


def confirm(lines: list[str], yes: bool) -> None:
    print(*lines, sep="\n", flush=True)
    if not yes:
        expect(sys.stdin.isatty(), "nothing is changed: there is no terminal to ask at, so add --yes")
        print("Go on? [y/N] ", end="", flush=True)
        expect(sys.stdin.readline().strip().lower() in ("y", "yes"), "nothing is changed")


def plan(f: Fixture, options: argparse.Namespace) -> list[str]:
    nodes = " and on ".join(", ".join(node.name for node in cluster.nodes) for cluster in f.clusters)
    lines = [f"On {nodes} this test creates, and removes at its end:",
             f"- the API token root@pam!{f.run}, which expires after 12 hours",
             f"- the storages {f.run}-mount and {f.run}-nbd, with new directories on the datastore and up to 2 GiB in them",
             f"- the storage {f.local}, in {f.local_path} on {f.node.name}",
             f"- guests and containers called {f.run}, a few at a time, with 256 MiB of memory and no network",
             f"They get unused numbers above {f.image_owner}. No existing setting is changed."]
    if options.power_off:
        whole = ", and then of all nodes of its cluster" if options.other_node else ""
        lines.append(f"It puts guests under HA. IT CUTS THE POWER of {f.node.name}{whole}, with all that runs there.")
    return lines


def run_cases(f: Fixture, options: argparse.Namespace, report: Report) -> None:
    def run_disaster(name: str) -> str:
        if not options.power_off:
            raise Skipped("it needs --power-off and --power-on")
        usable = [front_end for front_end in front_ends if front_end != "nbd" or not f.why_no_nbd]
        if not usable:
            raise Skipped(f.why_no_nbd)
        return DISASTERS[name](f, Power(options.power_off, options.power_on), usable)

    def destroy_guests() -> None:
        complaints = f.destroy_guests()
        expect(not complaints, "; ".join(complaints))
    front_ends = [name for name in FRONT_ENDS if name in (options.front_end or FRONT_ENDS)]
    for front_end in front_ends:
        for name, case in CASES.items():
            if name in (options.case or CASES) and report.run(f"{name} ({front_end})", partial(case, f, front_end)) == "FAILED":
                destroy_guests()
        destroy_guests()
    for name in DISASTERS:
        if name in (options.case or DISASTERS):
            report.run(name, partial(run_disaster, name))
            destroy_guests()


def remove(created: Created, clusters: list[Cluster]) -> list[str]:
    complaints = created.remove_all(clusters)
    return complaints + ["Remove the cause, and repeat this command with --clean."] * bool(complaints)


def test(clusters: list[Cluster], created: Created, options: argparse.Namespace) -> int:
    expect(not created.items, f"an earlier run has left {len(created.items)} things, which {created.path} lists: "
           "repeat this command with --clean first")
    nodes = [node for cluster in clusters for node in cluster.nodes]
    for node in nodes:
        survey.check_packages(node, survey.EVERYWHERE | (survey.TO_BUILD if node is nodes[0] else {}))
    if options.power_off:
        check_conditions(clusters)
    f = Fixture(clusters, created, options.first_number, not options.no_kvm)
    confirm(plan(f, options), options.yes)
    report, is_whole = Report(options.output / "report.txt"), False
    try:
        for node in nodes:
            report.say(f"{node.name}: {'; '.join(survey.versions(node))}")
        report.say(f"The guests' processors are {'emulated' if options.no_kvm else 'those of KVM'}.")
        f.set_up(options.path)
        run_cases(f, options, report)
        is_whole = True
    except Failure as e:
        report.say(f"The test cannot go on: {e}")
    except KeyboardInterrupt:
        report.say("The test is interrupted, and removes what it has created.")
    finally:
        complaints = remove(created, clusters)
    for line in [*complaints, report.summary() + ("" if is_whole else "; the other cases did not run")
                 + (f"; {len(created.items)} things are not removed" if complaints else "")]:
        report.say(line)
    print(f"The report is {report.path}")
    return int(not is_whole or bool(complaints) or report.counts["FAILED"] > 0)


def clean(clusters: list[Cluster], created: Created, options: argparse.Namespace) -> int:
    if not created.items:
        print(f"{created.path.parent} has no record of anything to remove")
        return 0
    confirm(["This removes:", *(f"- {item}" for item in created.items)], options.yes)
    complaints = remove(created, clusters)
    print(*complaints or ["All is removed."], sep="\n")
    return int(bool(complaints))


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:   # as under nohup
            signal.signal(number, signal.default_int_handler)
    try:
        options.output.mkdir(parents=True, exist_ok=True)
        try:
            fcntl.flock(os.open(options.output, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Failure(f"another run uses {options.output}") from None
        created = Created(options.output / "created.json")
        clusters = [Cluster(prefixes) for prefixes in (options.node, options.other_node) if prefixes]
        expect(len(clusters) < 2 or not set(clusters[0].members) & set(clusters[1].members),
               "--other-node takes a node of another cluster, whose nodes have other names")
        return (clean if options.clean else test)(clusters, created, options)
    except (Failure, OSError) as e:
        print(f"{NAME}: {e}", file=sys.stderr)
    except KeyboardInterrupt:
        print(f"{NAME}: interrupted; --clean removes what is left", file=sys.stderr)
    return 1
