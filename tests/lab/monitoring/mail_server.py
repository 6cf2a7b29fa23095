"""An SMTP server on the loopback address of a machine's network namespace. It keeps each mail as a file."""

import email
import email.policy
import glob
import os
import subprocess
import sys

from lab.install.machine import die_with_parent
from drill import netns

PORT = 2525
SERVER = r"""
import os, socketserver, sys, time
class Session(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 mailbox\r\n")
        for line in self.rfile:
            word = line[:4].upper()
            if word == b"DATA":
                self.wfile.write(b"354 go on\r\n")
                name = f"{sys.argv[2]}/{time.monotonic_ns():020}"
                with open(name, "wb") as f:
                    for text in self.rfile:
                        if text == b".\r\n":
                            f.flush()
                            os.rename(name, name + ".eml")
                            break
                        f.write(text.removeprefix(b".").replace(b"\r\n", b"\n"))
            self.wfile.write(b"221 bye\r\n" if word == b"QUIT" else b"250 ok\r\n")
server = socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Session)
print(flush=True)
server.serve_forever()
"""


class Mailbox:
    def __init__(self, namespace, directory):
        self.directory = directory
        os.makedirs(directory)
        self.process = subprocess.Popen(netns.inside(namespace, [sys.executable, "-c", SERVER, PORT, directory]),
                                        stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        self.process.stdout.readline()

    def mails(self):
        def read(path):
            with open(path, "rb") as f:
                return email.message_from_binary_file(f, policy=email.policy.default)
        return [read(path) for path in sorted(glob.glob(f"{self.directory}/*.eml"))]

    def end(self):
        self.process.kill()
        self.process.communicate()
