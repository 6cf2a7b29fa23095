"""What is armed on a machine: a fault that has been announced there, with its undo, before anything is broken.

STATE/ID/       of one fault; a machine has one at a time
    what        the fault's words
    guard       waits until the deadline, then runs undo, again and again until it succeeds
    undo        mends, then removes STATE/ID; may run at any time and more than once
    ...         what undo needs to know about how things were

The scripts here run on the machine, by whatever sh it has. Whoever breaks or mends holds STATE/lock, and
nothing is broken any more once STATE/ID is gone: so a command that comes late, from a connection that was given
up, does no harm. A reboot undoes all faults, and STATE is in memory."""

import re
import shlex
from dataclasses import dataclass, field

TOOLS = ("flock", "setsid", "ip")
GUARD_SECONDS, RETRY_SECONDS, LOCK_SECONDS = 5, 5, 10

LOCKED = """exec 9>>{state}/lock
flock -w {lock_seconds} 9 || { echo "{state}/lock is held" >&2; exit 1; }
"""
REFUSE = """no() { echo "$*" >&2; exit 1; }
"""
ARMED_ALREADY = """for other in {state}/*/; do
	[ ! -d "$other" ] || no "is armed already, with: $(cat "$other/what"); distcloud drill mend undoes it"
done
"""

ARM = """umask 077
mkdir -p {state} || exit 1
armed={armed}
""" + LOCKED + REFUSE + ARMED_ALREADY + """
{check}
mkdir $armed || exit 1
no() { echo "$*" >&2; rm -rf $armed; exit 1; }
{save}
cat >$armed/undo <<'distcloud-end'
{undo}
distcloud-end
cat >$armed/guard <<'distcloud-end'
{guard}
distcloud-end
printf '%s\\n' {what} >$armed/what
if [ -d /run/systemd/system ]; then   # else it would end with the login, where logind is set so
	systemd-run --quiet --collect --property KillMode=process --unit distcloud-drill-{id} \\
		sh $armed/guard 9>&- || no "systemd-run does not start its guard"
else
	setsid sh $armed/guard </dev/null >/dev/null 2>&1 9>&- &
fi
left={guard_seconds}0
while [ ! -e $armed/waits ]; do
	[ $left -gt 0 ] || no "its guard does not start"
	left=$((left - 1)); sleep 0.1
done
"""

GUARD = """armed={armed}
left={seconds}
: >$armed/waits
while [ $left -gt 0 ] && [ -d $armed ]; do sleep 1; left=$((left - 1)); done
while [ -d $armed ]; do
	sh $armed/undo || sleep {retry}
done
"""

# Without the lock, too, after a while: what breaks something may hang, and mending must not wait for it.
UNDO = """armed={armed}
exec 9>>{state}/lock
flock -w {lock_seconds} 9
[ -d $armed ] || exit 0
bad=
{undo}
[ -z "$bad" ] || { echo "not mended: $(cat $armed/errors 2>/dev/null)" >&2; exit 1; }
rm -rf $armed
"""

BREAK = """armed={armed}
no() { echo "$* $(cat $armed/errors 2>/dev/null)" >&2; exit 1; }
""" + LOCKED + """{do}
"""
STILL = '[ -d $armed ] || no "is not armed any more"'

MEND_ONE = """[ -d {armed} ] || { echo gone; exit 0; }
sh {armed}/undo
"""

MEND_ALL = """bad=
for armed in {state}/*/; do
	[ -d "$armed" ] || continue
	if [ -e "$armed/undo" ]; then
		what=$(cat "$armed/what")
		sh "$armed/undo" || bad=1
	else    # its arming was cut short: nothing was broken
		what="nothing yet"
		rm -rf "$armed"
	fi
	echo "$what"
done
[ -z "$bad" ]
"""


@dataclass
class Step:
    """What a fault does on one machine, as lines of shell: check says no "SENTENCE" if it cannot be; save, do
    and undo know $armed; each line of do and undo that can fail ends with `|| no "..."` or `|| bad=1`."""
    login: object
    check: list = field(default_factory=list)
    save: list = field(default_factory=list)
    do: list = field(default_factory=list)
    undo: list = field(default_factory=list)
    tools: set = field(default_factory=set)


def place(login, ident):
    return f"{login.state}/{ident}"


def fill(text, **values):
    """What stands in braces; a shell's braces have spaces or newlines inside."""
    return re.sub(r"\{(\w+)\}", lambda m: str(values[m[1]]), text)


def arm(step, ident, what, seconds):
    at = {"armed": place(step.login, ident), "state": step.login.state, "lock_seconds": LOCK_SECONDS}
    return fill(ARM, **at, id=ident, what=shlex.quote(what), check="\n".join(step.check),
                save="\n".join(step.save), guard_seconds=GUARD_SECONDS,
                undo=fill(UNDO, **at, undo="\n".join(step.undo)),
                guard=fill(GUARD, **at, seconds=round(seconds), retry=RETRY_SECONDS))


def break_it(step, ident):
    return fill(BREAK, armed=place(step.login, ident), state=step.login.state, lock_seconds=LOCK_SECONDS,
                do="\n".join(line for do in step.do for line in (STILL, do)))


def mend(login, ident):
    return fill(MEND_ONE, armed=place(login, ident))


def mend_all(login):
    return fill(MEND_ALL, state=login.state)


def look(login, tools, checks):
    """Changes nothing: is everything there, and nothing armed?"""
    lines = ['[ "$(id -u)" = 0 ] || no "the login is not root; write sudo = yes, or ssh = root@..."']
    lines += [f'command -v {tool} >/dev/null || no "has no {tool}"' for tool in sorted({*TOOLS, *tools})]
    return REFUSE + fill(ARMED_ALREADY, state=login.state) + "\n".join([*lines, *checks])
