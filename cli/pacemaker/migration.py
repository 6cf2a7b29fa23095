"""ha migrate. Pacemaker begins no fencing while one of its actions runs, so the memory is copied behind its back (trap H15):

  1. A worker on the guest's host locks the guest's file in LOCKS, and gives the target a slight preference. That moves nothing,
     but any restart of the guest now goes there.
  2. It runs the resource agent's migration. Pacemaker still manages the guest, so it stops it if this host loses the datastore,
     and restarts it if this host dies.
  3. The guest leaves. While the file is locked, the agent's monitor does not report that.
  4. The worker makes the preference binding. Pacemaker's own migration then finds nothing left to do, and takes a second.
  5. The worker removes the preference, and Pacemaker's record of the migration.

The worker cancels the migration when its standard input closes, or when the target is lost. If it is killed after step 3, the
guest's lock fails each start but that on the target, which finds the guest running. The service then removes the preference."""

import contextlib
import fcntl
import os
import select
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

import cib
import crm
import probe
from definition import Refusal
from programs import SSH_FAILED, distcloud, run

LOCKS = "/run/distcloud-migrate"    # as in distcloud-guest
AT_ONCE = 2
SLIGHT, BINDING = "50", "INFINITY"  # a guest's stickiness is 100
HAND_OVER_SECONDS = 1500            # Pacemaker may first have to finish a migration of its own
CANCEL_SECONDS = 15
LOOK_SECONDS = 2
PROBE_SECONDS = 30
NOT_RUNNING = 7                     # an exit code of the agent


# --- the worker ---

@contextlib.contextmanager
def locked(guest: str) -> Iterator[None]:
    os.makedirs(LOCKS, exist_ok=True)
    with open(f"{LOCKS}/{guest}", "w") as f:
        for _ in range(10):     # the agent's look at the lock holds it for a moment
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            time.sleep(0.1)
        else:
            raise Refusal(f"{guest} is migrating already: wait for that, or interrupt it")
        yield


def agent_environment(guest: str, target: str) -> dict[str, str]:
    """What Pacemaker would give the agent for this migration. Its scheduler also knows whether the guest may run there."""
    wish, now = cib.preference(guest, target, BINDING), crm.query()
    for constraints in now.findall("configuration/constraints"):
        constraints[:] = [*(other for other in constraints if other.get("id") != wish.get("id")), wish]
    with tempfile.TemporaryDirectory() as directory:
        ElementTree.ElementTree(now).write(f"{directory}/cib")
        run("crm_simulate", "--xml-file", f"{directory}/cib", "--run", "--save-graph", f"{directory}/graph")
        graph = ElementTree.parse(f"{directory}/graph")
    for action in graph.iterfind(f".//action_set/rsc_op[@operation='migrate_to']/primitive[@id='{cib.resource_id(guest)}']/.."):
        for attributes in action.findall(f"attributes[@CRM_meta_migrate_target='{target}']"):
            return {**os.environ, "OCF_RESOURCE_INSTANCE": cib.resource_id(guest),
                    **{f"OCF_RESKEY_{k}": v for k, v in attributes.items()}}
    raise Refusal(f"Pacemaker would not migrate {guest} to {target}: see distcloud ha status and crm_mon -1rf. If crm_resource "
                  f"has moved or banned it, run crm_resource --resource {cib.resource_id(guest)} --clear")


def cancel(guest: str, agent: subprocess.Popen[bytes]) -> int:
    """libvirt cannot abort a job before it has begun, or while the target hangs. But it ends one whose client has gone."""
    deadline = time.monotonic() + CANCEL_SECONDS
    while time.monotonic() < deadline:
        probe.failure_of("virsh", "domjobabort", guest)
        with contextlib.suppress(subprocess.TimeoutExpired):
            return agent.wait(1)
    os.killpg(agent.pid, signal.SIGKILL)
    return agent.wait()


def is_lost(target: str) -> bool:
    """QEMU would go on sending until TCP gives up, perhaps with the guest paused."""
    try:
        return not crm.State().nodes[target].takes_guests()
    except Refusal:
        return False


def runs_here(environment: dict[str, str]) -> bool:
    """The agent's probe also ends a guest that the migration has left paused."""
    time.sleep(1)   # libvirt has yet to see that its client has gone
    return subprocess.run([cib.GUEST_AGENT_PATH, "monitor"], env=environment, stdin=subprocess.DEVNULL,
                          capture_output=True).returncode != NOT_RUNNING


def copy_memory(guest: str, target: str, environment: dict[str, str]) -> str:
    """Why it has failed, or nothing."""
    signals: list[int] = []
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda number, _: signals.append(number))
    with tempfile.TemporaryFile("w+") as said:
        agent = subprocess.Popen([cib.GUEST_AGENT_PATH, "live_migrate"], env=environment, stdin=subprocess.DEVNULL,
                                 stdout=said, stderr=said, start_new_session=True)
        cause, looked = "", time.monotonic()
        while agent.poll() is None and not cause:
            if signals or select.select([sys.stdin], [], [], 0.2)[0]:
                cause = "the command was interrupted"
            elif time.monotonic() > looked + LOOK_SECONDS:
                cause, looked = f"{target} takes no guests any more" if is_lost(target) else "", time.monotonic()
        code = cancel(guest, agent) if cause else agent.returncode
        said.seek(0)
        lines = [line.strip().removeprefix("ocf-exit-reason:") for line in said if line.strip()]
    return "" if code == 0 else cause or "".join(lines[:1]) or "it was killed"


def hand_over(guest: str, source: str, target: str) -> bool:
    """False if Pacemaker will not come to run the guest there."""
    prefer(cib.preference(guest, target, BINDING))
    deadline = time.monotonic() + HAND_OVER_SECONDS
    while time.monotonic() < deadline:
        time.sleep(0.5)
        state = crm.State()
        resource = state.resource(guest)
        # If it was restarted elsewhere, the preference would bring it to the target that has failed, again and again.
        if resource.started and (resource.host != source or probe.running_images(guest) is not None):
            return resource.host == target
        if resource.disabled or not resource.managed or not state.nodes[target].takes_guests():
            break
    return False


def prefer(wish: Element) -> None:
    crm.change(wish, "--modify", "--allow-create", "--scope", "constraints")


def forget_migration(guest: str) -> None:
    """If the target leaves the cluster and rejoins, only the source's half of the record is left. Pacemaker 3 takes that for a
    migration that has failed, and reboots the guest."""
    deadline = time.monotonic() + PROBE_SECONDS
    while not crm.is_idle():    # the probes would wait for its other actions, and until then the guest would show as off
        if time.monotonic() > deadline - PROBE_SECONDS / 2:
            return
        time.sleep(0.5)
    crm.probe_again(guest)
    while time.monotonic() < deadline and (cib.migration_sources(crm.query(), guest) & crm.State().online()
                                           or not crm.State().resource(guest).started):
        time.sleep(0.5)


def move(guest: str, target: str) -> None:
    here, wish = crm.this_host(), cib.preference(guest, target, SLIGHT)
    with locked(guest):
        environment = agent_environment(guest, target)
        if environment["OCF_RESKEY_CRM_meta_migrate_source"] != here:
            raise Refusal(f"{guest} has left {here} meanwhile: repeat the command")
        prefer(wish)
        try:
            why = copy_memory(guest, target, environment)
            if why and runs_here(environment):
                raise Refusal(f"{guest} stays on {here}, since its migration to {target} has failed: {why}")
            try:
                arrived = hand_over(guest, here, target)
            except Refusal as e:
                arrived, why = False, str(e)
        finally:
            crm.remove_constraint(wish)
    if arrived:
        with contextlib.suppress(Refusal):      # the service tries again
            forget_migration(guest)
    else:
        crm.probe_again(guest)
    if not arrived or why:
        raise Refusal(f"{guest} has left {here}, but may have been stopped or restarted: see distcloud ha status. {why}".strip())


def remove_stale_preferences() -> None:
    """Those of workers that have died. Until its guest has settled, a preference leads Pacemaker to it."""
    now, here = crm.query(), crm.this_host()
    for guest in cib.definitions(now):
        if cib.preference_of(now, guest) is None or probe.running_images(guest) is None:
            continue
        with contextlib.suppress(Refusal), locked(guest):
            wish, resource = cib.preference_of(crm.query(), guest), crm.State().resource(guest)
            has_settled = resource.started and resource.host == here
            if wish is not None and has_settled and (wish.get("node") == here or wish.get("score") == BINDING):
                crm.remove_constraint(wish)


def forget_other_migrations() -> None:
    """Those by which Pacemaker itself has brought guests here."""
    now = crm.query()
    for guest in cib.definitions(now):
        if not cib.migration_sources(now, guest) or cib.preference_of(now, guest) is not None:
            continue
        state = crm.State()
        resource = state.resource(guest)
        if resource.started and resource.host == crm.this_host() and cib.migration_sources(now, guest) & state.online():
            with contextlib.suppress(Refusal), locked(guest):
                forget_migration(guest)


# --- the command ---

def choose_targets(guests: list[str], source: str, state: crm.State) -> dict[str, str]:
    """A guest for which no host has the memory is left out."""
    paths, site = cib.definitions(crm.query()), {machine["name"]: machine["site"] for machine in distcloud("machine", "list")}
    answers = probe.ask_hosts((host for host, node in state.nodes.items() if node.takes_guests() and host != source),
                              probe.Request(paths={guest: paths[guest] for guest in guests}), False)
    usable = {host: facts for host, facts in answers.items() if isinstance(facts, probe.Facts) and facts.service
              and not (facts.libvirt_failure or facts.mount_failure or facts.missing_agents)}
    targets = {}
    for needed, guest in sorted(((probe.memory_of(guest, usable.values()), guest) for guest in guests), reverse=True):
        if hosts := [host for host, facts in usable.items() if facts.free_bytes >= needed]:
            targets[guest] = max(hosts, key=lambda host: (site.get(host) == site.get(source), usable[host].free_bytes))
            usable[targets[guest]].free_bytes -= needed
        else:
            print(f"distcloud: {guest} stays on {source}, since no other host that works has the free memory: "
                  "see distcloud ha status", file=sys.stderr)
    return targets


def run_workers(source: str, targets: dict[str, str]) -> dict[str, str]:
    """Returns those that have arrived."""
    here, waiting, arrived, signals = crm.this_host(), list(targets), {}, []
    workers: dict[str, subprocess.Popen[bytes]] = {}
    signal.signal(signal.SIGINT, lambda number, _: signals.append(number))
    while workers or (waiting and not signals):
        while waiting and not signals and len(workers) < AT_ONCE:
            guest = waiting.pop(0)
            workers[guest] = subprocess.Popen(crm.helper_on(source, here, "move", guest, targets[guest]), stdin=subprocess.PIPE,
                                              stdout=subprocess.DEVNULL, start_new_session=True)
        time.sleep(0.1)
        for guest, worker in list(workers.items()):
            if signals and worker.stdin:
                worker.stdin.close()
            if worker.poll() is None:
                continue
            del workers[guest]
            if worker.returncode == 0:
                arrived[guest] = targets[guest]
            elif worker.returncode == os.EX_USAGE:
                print(f"distcloud: {source} has an earlier release: upgrade it, or use crm_resource --move", file=sys.stderr)
            elif worker.returncode == SSH_FAILED or worker.returncode < 0:
                print(f"distcloud: the migration on {source} does not answer: distcloud ha status says where {guest} runs",
                      file=sys.stderr)
    if waiting:
        print(f"distcloud: the command was interrupted, so these stay on {source}: {', '.join(waiting)}", file=sys.stderr)
    return arrived


def check_is_node(state: crm.State, host: str) -> None:
    if host not in state.nodes:
        raise Refusal(f"Pacemaker has no host {host!r}: it has {', '.join(state.nodes)}")


def migrate(guest: str, target: str | None) -> tuple[dict[str, str], bool]:
    """Where the guests have arrived, and whether all have."""
    crm.check_is_protected(crm.query(), guest)
    state = crm.State()
    source = state.resource(guest).host
    if target is not None:
        check_is_node(state, target)
    if not state.resource(guest).started:
        raise Refusal(f"{guest} does not run, or is being started, stopped or moved: see distcloud ha status")
    if target == source:
        return {guest: source}, True
    arrived = run_workers(source, {guest: target} if target else choose_targets([guest], source, state))
    return arrived, bool(arrived)


def evacuate(source: str) -> tuple[dict[str, str], bool]:
    now, state = crm.query(), crm.State()
    check_is_node(state, source)
    guests = [guest for guest in cib.definitions(now) if state.resource(guest).host == source]
    arrived = run_workers(source, choose_targets(guests, source, state))
    return arrived, len(arrived) == len(guests)
