"""Commands on machines of the real cluster, over ssh.

    with ssh.Connections() as c:
        c.ask(login, script)            what a script says that a root shell there carries out; Failure
        c.command(login, words)         argv that runs a command there
        c.ask_all({login: script})      all at the same time

One connection to each machine is kept and shared. Nobody is asked for a password, and a machine whose key is
not known is refused."""

import os
import shlex
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from cluster import Failure

from .. import run_id

SOCKETS = "/tmp"    # a socket's path may have 107 bytes
SECONDS = 40
AT_ONCE = 32
PREFIX = "dc-ssh-"
# For a script to know by which way it is told what it does.
SUDO = 'sudo -n env SSH_CONNECTION="$SSH_CONNECTION" '
OPTIONS = ("BatchMode=yes", "StrictHostKeyChecking=yes", "ConnectTimeout=10", "ServerAliveInterval=5",
           "ServerAliveCountMax=3", "ControlMaster=auto", "ControlPersist=60", "LogLevel=ERROR")
SSH_FAILED = 255


def stale():
    """The directories of our killed runs."""
    for name in os.listdir(SOCKETS):
        path, owner = os.path.join(SOCKETS, name), name[len(PREFIX):].partition("-")[0]
        if name.startswith(PREFIX) and owner.isdigit() and not run_id.start_of(int(owner)) and \
                os.lstat(path).st_uid == os.geteuid():
            yield path


def close(directory):
    """Its masters end; what runs through them ends with them."""
    for name in os.listdir(directory):
        subprocess.run(["ssh", "-o", f"ControlPath={directory}/{name}", "-O", "exit", "any"],
                       check=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    shutil.rmtree(directory, ignore_errors=True)


class Connections:
    def __init__(self):
        self.sockets = ""

    def __enter__(self):
        for directory in stale():
            close(directory)
        self.sockets = tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid()}-", dir=SOCKETS)
        return self

    def __exit__(self, *_):
        close(self.sockets)

    def command(self, login, words):
        """words: argv there, or a string for its login shell."""
        options = [*login.options, *OPTIONS, f"ControlPath={self.sockets}/%C"]
        if login.known_hosts:
            options.append(f'UserKnownHostsFile="{login.known_hosts}"')
        if login.identity:
            options += [f'IdentityFile="{login.identity}"', "IdentitiesOnly=yes"]
        text = words if isinstance(words, str) else shlex.join(map(str, words))
        if login.port:
            options.append(f"Port={login.port}")
        return ["ssh", *(x for option in options for x in ("-o", option)), "--", login.destination,
                (SUDO if login.sudo else "") + text]

    def popen(self, login, words, **kw):
        """Not in the terminal's process group: a Ctrl-C is for the drill, which needs its connections then."""
        try:
            return subprocess.Popen(self.command(login, words), start_new_session=True, **kw)
        except OSError as e:
            raise Failure(f"ssh: {e.strerror}; the package openssh-client has it") from None

    def ask(self, login, script):
        """The script is read as a whole before it begins, so half of one is never carried out."""
        process = self.popen(login, "sh -s", text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE)
        try:
            said, wrong = process.communicate("main() {\n" + script + "\n}\nmain </dev/null\n", timeout=SECONDS)
        except subprocess.TimeoutExpired:
            raise Failure(f"{login.name} ({login.destination}) does not answer within {SECONDS} s") from None
        finally:
            if process.poll() is None:
                process.kill()
                process.wait()
        text = " ".join(wrong.split()) or " ".join(said.split())
        if process.returncode == SSH_FAILED:
            raise Failure(f"{login.name} ({login.destination}) cannot be reached: {text or 'ssh says nothing'}")
        if process.returncode != 0:
            raise Failure(f"{login.name}: {text or f'ended with {process.returncode}'}")
        return said

    def try_all(self, scripts):
        """scripts: [(login, script)]; [what it said, or the Failure], in their order."""
        def one(pair):
            try:
                return self.ask(*pair)
            except Failure as e:
                return e
        if not scripts:
            return []
        with ThreadPoolExecutor(min(AT_ONCE, len(scripts))) as pool:
            return list(pool.map(one, scripts))

    def ask_all(self, scripts):
        """The same; Failure with the sentences of all that failed."""
        answers = self.try_all(scripts)
        failed = [str(a) for a in answers if isinstance(a, Failure)]
        if failed:
            raise Failure("; ".join(dict.fromkeys(failed)))
        return answers
