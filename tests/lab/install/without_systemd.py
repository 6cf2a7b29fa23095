"""Starts and stops the servers of a machine that has no systemd."""

FAILED = (2,)
START = ("distcloud-{0} --config /etc/distcloud/distcloud.conf --name {0} </dev/null >>/var/log/distcloud/{0}.log 2>&1 & "
         "echo $! >/run/distcloud/{0}.pid")


def stop(host, name):
    host.stop(name)
