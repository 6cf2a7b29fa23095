"""What a fault does on which machines of the real cluster.

    steps = plan.of(words, claims, conf, topology)  [armed.Step]; ini.BadFile says what the cluster's file lacks
                                                    for it, Failure why a real cluster cannot have it
    plan.check(drill, conf)                         all faults and expectations of a drill

Addresses and names in what runs on a router were looked at by conf.py
and topology.py: none of them means anything to a shell."""

from dataclasses import replace

from cluster import Failure

from .. import faults, units
from ..breakable import FORCED_METRIC
from . import armed

TABLE = "distcloud_drill"   # of nft
HANDLE = "d15c:"            # of the netem queueing discipline
PLAIN = "noqueue|mq|fq|fq_codel|pfifo_fast"     # which the kernel makes by itself, also after netem
PROTO = "197"               # of forced routes, which tells them from others
QUEUE_PACKETS = 100000      # of a delay: 1 Gbit/s for a second
PACKET_BITS = 1500 * 8
SAVED = (("-6 addr", "scope global"), ("-6 route", "proto static"), ("-6 route", "proto boot"),
         ("-4 route", "proto static"), ("-4 route", "proto boot"))
SLACK_SECONDS = 3           # between the end of a fault and the deadline


def of(words, claims, conf, topology):
    """words, claims: of the fault, which comes as its claims: see breakable.py."""
    if words.split()[0] == "votes":
        raise Failure("the hint servers of a real cluster are not destroyed: rehearse this without --real")
    if words.split()[0] in ("router", "site", "disk"):
        return by_command(words, conf)
    return merged([KINDS[key[0]](conf, topology, key, value) for key, value in claims])


def merged(steps):
    """One step for each machine."""
    found = {}
    for s in steps:
        before = found.get(s.login.key, armed.Step(s.login))
        found[s.login.key] = replace(before, check=before.check + s.check, save=before.save + s.save,
                                     do=before.do + s.do, undo=s.undo + before.undo,
                                     tools=before.tools | s.tools)
    return list(found.values())


# --- what the cluster's file says ---

def router_of(conf, name):
    if name not in conf.routers:
        raise conf.lacks(f"router {name}", "it is needed: add it, with ssh = ..., dialect = linux or vyos")
    return conf.routers[name]


def way_of(conf, name, other, *needed):
    """(router, its way to the neighbour), which must say all that is needed of it."""
    router = router_of(conf, name)
    example = f"to {other} = INTERFACE" + "".join(f" {n} {'ADDRESS' if n == 'via' else 'NAME'}" for n in needed)
    if other not in router.ways or not all(getattr(router.ways[other], n) for n in needed):
        raise conf.lacks(router.section, example)
    return router, router.ways[other]


def by_command(text, conf):
    """Faults that the file has the commands for."""
    verb, name, what = text.split()
    if verb == "router":
        of, do, undo = router_of(conf, name), "down", "up"
    elif verb == "site":
        if name not in conf.sites:
            raise conf.lacks(f"site {name}", "the fault is there: add it, with ssh = ..., mount = ...")
        of, do, undo = conf.sites[name], "down", "up"
    else:
        of, do, undo = conf.servers[name], f"disk {what}", f"disk {what} undo"
    lacking = [key for key in (do, undo) if key not in of.commands]
    if lacking:
        raise conf.lacks(of.section, f"{lacking[0]} = COMMAND, without which {text} cannot be")
    return [armed.Step(of.login, do=[command(of.commands[do], 'no "does not do it"')],
                       undo=[command(of.commands[undo], "bad=1")])]


def command(text, otherwise):
    """The operator's own: it may start what stays, which must hold neither the lock nor the connection."""
    return f"( {text}\n) </dev/null >>$armed/errors 2>&1 9>&- || {otherwise}"


# --- the kinds ---

def cable(*_):
    raise Failure("cut: nobody can take a real cable's carrier away from here; write interface ROUTER ... down")


def is_there(device):
    return [f'ip link show dev {device} >/dev/null 2>&1 || no "has no interface {device}"']


def is_not_ours(device):
    """Who saws off the branch that he sits on cannot undo it before the deadline."""
    return [f'! ip route get "${{SSH_CONNECTION%% *}}" 2>/dev/null | grep -q " dev {device} " || '
            f'no "is told so over {device} itself; ssh has to come another way"']


def interface(conf, _topology, key, _value):
    """Its addresses and routes, too, which the kernel forgets and which no routing program brings back."""
    _, name, to = key
    router, way = way_of(conf, name, to[len("to-"):])
    dev = way.device
    saved = [(f"$armed/{dev}.{i}", *words) for i, words in enumerate(SAVED)]
    return armed.Step(
        router.login, check=[*is_there(dev), f"ip link show dev {dev} | grep -q '[<,]UP[,>]' || "
                             f'no "interface {dev} is down already"', *is_not_ours(dev)],
        save=[f'ip {what} save dev {dev} {which} >{path} || no "cannot save what {dev} has"'
              for path, what, which in saved],
        do=[f'ip link set {dev} down || no "cannot set {dev} down"'],
        undo=[f"ip link set {dev} up 2>>$armed/errors || bad=1"] +
             [f"ip {what} restore <{path} 2>>$armed/errors || :" for path, what, _ in saved])


def condition(conf, topology, key, value):
    """Of what the link's direction'th end sends."""
    _, link_name, direction, what = key
    if what == "mtu":
        raise Failure("mtu: a real router may have joined short packets, and would lose these, too; write loss ... 100%")
    link = topology.links[link_name]
    sender, receiver = link.ends[int(direction)], link.ends[1 - int(direction)]
    if what == "loss" and value == 1.0:
        return drop(conf, sender, receiver)
    router, way = way_of(conf, sender, receiver)
    if not router.netem:
        raise router.section.bad(f"{what}: {sender} has netem = no, so it can only lose 100%", "netem")
    dev, words = way.device, netem(link, what, value)
    return armed.Step(
        router.login, tools={"tc"},
        check=[*is_there(dev), f"tc qdisc show dev {dev} root | grep -Eq ' ({PLAIN}) 0:' || "
               f'no "interface {dev} has a queueing discipline of its own, which netem would replace"',
               'modprobe -nq sch_netem || [ -e /sys/module/sch_netem ] || no "has no netem; write netem = no"'],
        do=[f'tc qdisc add dev {dev} root handle {HANDLE} netem {words} || no "tc does not do it"'],
        undo=[f"! tc qdisc show dev {dev} root 2>/dev/null | grep -q 'netem {HANDLE}' || "
              f"tc qdisc del dev {dev} root 2>>$armed/errors || bad=1"])


def netem(link, what, value):
    """value: what the link is to have; its own delay is there already."""
    if what == "delay":
        return f"limit {QUEUE_PACKETS} delay {round((value - link.delay) * 1e6)}us"
    if what == "jitter":
        return f"limit {QUEUE_PACKETS} delay {round(value * 1e6)}us {round(value * 1e6)}us"
    if what == "rate":
        if not value:
            raise Failure("rate unlimited: a real link does not get faster than it is")
        return f"limit {max(10, round(value * link.queue / PACKET_BITS))} rate {value}bit"
    return f"{what} {100 * value:g}%"


def drop(conf, sender, receiver):
    """Where it arrives, if that router is ours: there nobody is told that it was not sent."""
    at, to, hook, match = sender, receiver, "postrouting priority 300", "oifname"
    if receiver in conf.routers:
        at, to, hook, match = receiver, sender, "prerouting priority -300", "iifname"
    router, way = way_of(conf, at, to)
    dev, chain = way.device, f"chain {hook.split()[0]}_{to.replace('-', '_')}"
    rules = f'table inet {TABLE} {{ {chain} {{ type filter hook {hook}; {match} "{dev}" drop; }}; }}'
    return armed.Step(router.login, tools={"nft"}, check=is_there(dev) + is_not_ours(dev),
                      do=[f"""echo '{rules}' | nft -f - || no "nft does not do it\""""],
                      undo=[f"! nft list table inet {TABLE} >/dev/null 2>&1 || "
                            f"nft delete table inet {TABLE} 2>>$armed/errors || bad=1"])


def route(conf, topology, key, value):
    """Of both halves of the prefix, as in the lab."""
    _, name, site = key
    if value == "blackhole":
        router, to = router_of(conf, name), ""
    else:
        router, way = way_of(conf, name, value, "via")
        to = f" via {way.via} dev {way.device}"
    kind = "blackhole " if value == "blackhole" else ""
    step = armed.Step(router.login)
    for half in map(str, topology.sites[site].prefix.subnets()):
        ours = f"metric {FORCED_METRIC} proto {PROTO}"
        step.check.append(f'[ -z "$(ip route show {half} metric {FORCED_METRIC})" ] || '
                          f'no "has a route for {half} already"')
        step.do.append(f'ip route add {kind}{half}{to} {ours} || no "cannot force a route"')
        step.undo.append(f'[ -z "$(ip route show {half} proto {PROTO})" ] || '
                         f"ip route del {half} {ours} 2>>$armed/errors || bad=1")
    return step


def flap(conf, topology, key, period):
    """A shell of the router's own, which looks at every turn whether it is still wanted."""
    _, name, other = key
    router, way = way_of(conf, name, other, "session" if router_of(conf, name).routing == "bird" else "via")
    if router.routing == "bird":
        disable, enable = (f"{router.birdc} {verb} {way.session}" for verb in ("disable", "enable"))
        tool = router.birdc.split()[0]
    else:
        bgp = f"vtysh -c 'configure terminal' -c 'router bgp {topology.routers[name].asn}' -c"
        disable, enable = (f"{bgp} '{no}neighbor {way.via} shutdown'" for no in ("", "no "))
        tool = "vtysh"
    turn = f"flock {router.login.state}/lock sh -c '[ ! -d \"$0\" ] || \"$@\"' $armed"
    return armed.Step(router.login, tools={tool}, do=[
        f"cat >$armed/flap <<'distcloud-flap'\nwhile [ -d $1 ]; do armed=$1\n"
        f"{turn} {disable}; sleep {period / 2:g}\n{turn} {enable}; sleep {period / 2:g}\ndone\ndistcloud-flap",
        "setsid sh $armed/flap $armed </dev/null >/dev/null 2>&1 9>&- &"],
        undo=[f"{enable} >/dev/null 2>>$armed/errors || bad=1"])


def server(conf, _topology, key, value):
    _, site, name = key
    of = conf.servers[f"{site}/{name}"]
    do, undo = ("kill", "start") if value == "killed" else ("pause", "resume")
    if of.unit and not {do, undo} & set(of.commands):
        return unit(of, do)
    lacking = [k for k in (do, undo) if k not in of.commands]
    if lacking:
        raise conf.lacks(of.section, f"unit = NAME of a systemd service, or {lacking[0]} = COMMAND")
    return armed.Step(of.login, do=[command(of.commands[do], f'no "cannot {do} it"')],
                      undo=[command(of.commands[undo], "bad=1")])


def unit(of, do):
    """Of systemd, which must not start it again before the undo does."""
    kept = f"/run/systemd/system/{of.unit}.service.d/distcloud-drill.conf"
    check = [f'systemctl -q is-active {of.unit} || no "unit {of.unit} does not run"']
    if do == "pause":
        return armed.Step(of.login, check=check, tools={"systemctl"},
                          do=[f'systemctl kill -s STOP {of.unit} || no "cannot stop it"'],
                          undo=[f"systemctl kill -s CONT {of.unit} 2>>$armed/errors || bad=1"])
    return armed.Step(
        of.login, check=check, tools={"systemctl"},
        do=[f"mkdir -p {kept.rpartition('/')[0]}",
            f"printf '[Service]\\nRestart=no\\n' >{kept} || no 'cannot hold it'",
            "systemctl daemon-reload || no 'systemd does not listen'",
            f'systemctl kill -s KILL {of.unit} || no "cannot kill it"'],
        undo=[f"rm -f {kept}", "systemctl daemon-reload 2>>$armed/errors || bad=1",
              f"systemctl reset-failed {of.unit} 2>/dev/null",
              f"systemctl start {of.unit} 2>>$armed/errors || bad=1"])


KINDS = {"interface": interface, "cable": cable, "link": condition, "route": route, "flap": flap,
         "server": server}


# --- a whole drill ---

def check(drill, conf):
    """{event: its steps}; what no real cluster can have, or this one not, is told before all is touched."""
    conf.fit(drill.topology)
    if drill.options:
        raise Failure(f"{drill.path_name}: [servers {next(iter(drill.options))}] is for the lab: the servers "
                      "of a real cluster have their own configuration")
    if drill.projects:
        raise Failure(f"{drill.path_name}: [project {next(iter(drill.projects))}] is for the lab: a drill makes no "
                      "project in a real cluster")
    if drill.groups:
        raise Failure(f"{drill.path_name}: [group {next(iter(drill.groups))}] is for the lab: a drill causes no "
                      "takeover in a real cluster")
    for worker in drill.workers.values():
        if worker.kind == "vm":
            raise worker.section.bad("a virtual machine works in the lab only, not in a real cluster")
    one_at_a_time(drill)
    for expectation in drill.expectations:
        if expectation.words.startswith("path "):
            for name in drill.topology.routers:
                router_of(conf, name)
    found = {}
    for event in drill.events.values():
        if event.until - event.at > conf.deadline - SLACK_SECONDS:
            lasts = units.show_duration(event.until - event.at)
            raise conf.head.bad(f"event {event.name} of {drill.path_name} lasts {lasts}, which must be "
                                f"{SLACK_SECONDS} s less than the deadline at least", "deadline")
        fault = faults.parse(event.faults[0], drill.topology)
        try:
            found[event.name] = of(str(fault), fault.claims(drill.topology), conf, drill.topology)
        except Failure as e:
            raise Failure(f"event {event.name}: {e}") from None
    return found


def one_at_a_time(drill):
    last = None
    for event in sorted(drill.events.values(), key=lambda e: e.at):
        if len(event.faults) > 1:
            raise Failure(f"{drill.path_name}: event {event.name} has {len(event.faults)} faults; a real "
                          "cluster gets one at a time")
        if last and event.at < last.until:
            raise Failure(f"{drill.path_name}: events {last.name} and {event.name} overlap; a real cluster "
                          "gets one fault at a time")
        last = event
