"""What `distcloud drill` does with a real cluster."""

from cluster import Failure

from .. import drillfile, runner
from . import armed, conf, ssh
from .cluster import RealCluster
from .network import RealNetwork


def world(path):
    """As engine.lab()."""
    def make(drill, rundir, _bindir):
        return RealNetwork(conf.load(path), drill, rundir), lambda network: RealCluster(network, drill)
    return make


def check(path, drill_path, say):
    """First what the files say, then what the machines say; changes nothing."""
    drill = drillfile.load(drill_path)
    with RealNetwork(conf.load(path), drill, "") as network:
        RealCluster(network, drill).look()
    say(f"{drill_path}: can be carried out on {network.conf.name}: {len(drill.events)} events, one at a time")


def run(path, drill_path, name, directory, rounds, say):
    """name: what the person has typed to say that this cluster may be broken."""
    c = conf.load(path)
    if name != c.name:
        raise Failure(f"this breaks things in the real cluster {c.name}; whoever wants that adds "
                      f"--yes-break {c.name}" + (f", not {name}" if name else ""))
    return runner.run(drill_path, directory, "", rounds, say, world(path))


def mend(path, say):
    """Undoes what a dead run has left armed on any machine of the file, also what a living one has."""
    logins = conf.load(path).logins()
    with ssh.Connections() as connections:
        answers = connections.try_all([(m, armed.mend_all(m)) for m in logins])
    for login, said in zip(logins, answers):
        if not isinstance(said, Failure):
            say("\n".join(f"{login.name}: {line} is undone" for line in said.splitlines()) or
                f"{login.name}: nothing was armed")
    failed = [str(a) for a in answers if isinstance(a, Failure)]
    if failed:
        raise Failure("; ".join(failed))
