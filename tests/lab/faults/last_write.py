"""A file system becomes full between a commit's sync and its last write, that of LMDB's meta page. The server then ends
with status 75. strace only stops it at that moment: the error is the file system's own."""

from cluster import Failure, wait_for

START_AGAIN = 75
SAYS = "nothing is lost: start the server again"


def refuse_last_write(story, server, pid, shell, directory, trace):
    """shell(command) runs it where the server is, and returns its output. There `directory` is the server's, and
    `trace` a new file. Afterwards story.disk is full."""
    database = shell(f"ls {directory}/*/data.mdb").strip()
    shell(f": >{trace}; strace -f -qq -o {trace} -p {pid} -P {database} -e trace=fdatasync "
          f"-e inject=fdatasync:signal=STOP:when=1 </dev/null >/dev/null 2>&1 & echo $! >{trace}.pid")

    def stopped():
        story.write(1)
        return "stopped by SIGSTOP" in shell(f"cat {trace}")
    wait_for(f"{server} to sync {database}", stopped, 120, 0.5)
    shell(f"kill $(cat {trace}.pid)")
    story.disk.starve()
    shell(f"kill -CONT {pid}")


def check_end(server, code):
    if code != START_AGAIN or SAYS not in server.log_tail(100):
        raise Failure(f"{server} ended with {code}:\n{server.log_tail()}")
    print(f"full at the last write of a commit: {server} ends with {code}, and says why", flush=True)
