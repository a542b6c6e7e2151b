"""A relay in front of each node's cluster port, so that a test can cut the links between nodes.

A cut link holds its data and delivers it late, as TCP does when a route comes back. Calls between
nodes can also be repeated, or held back, and delivered later on a connection of their own.
"""

import contextlib
import os
import socket
import struct
import threading
import time
from pathlib import Path

from varve_cluster import free_address

CALL = 8  # the first byte of a call's envelope


def split(address):
    host, port = address.rsplit(":", 1)
    return host, int(port)


def socket_name(local_port, remote_port):
    """What /proc/PID/fd shows for the socket between two loopback ports."""
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        fields = line.split()
        if [int(end.split(":")[1], 16) for end in fields[1:3]] == [local_port, remote_port]:
            return f"socket:[{fields[9]}]"
    return None


def has_open(process, name):
    with contextlib.suppress(OSError):
        for entry in Path(f"/proc/{process.pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(entry) == name:
                    return True
    return False


def frames(source):
    """Yields the messages of a connection between nodes, each with its head."""
    stream = source.makefile("rb")
    while len(head := stream.read(12)) == 12:
        envelope_bytes, payload_bytes, _ = struct.unpack("<III", head)
        yield head + stream.read(envelope_bytes + payload_bytes)


class Network:
    def __init__(self):
        self.nodes = []
        self.cuts = set()  # of (sender, receiver)
        self.chance = None  # while it is set, calls are delivered late or twice
        self.late_calls = []  # the threads that deliver them

    def attach(self, node):
        node.peer = free_address()
        self.nodes.append(node)
        listener = socket.create_server(split(node.peer))
        threading.Thread(target=self._accept, args=(listener, node), daemon=True).start()

    def cut(self, node, others, both_ways=True):
        self.cuts |= {(node, other) for other in others}
        if both_ways:
            self.cuts |= {(other, node) for other in others}

    def heal(self):
        self.cuts = set()

    def _accept(self, listener, node):
        while True:
            threading.Thread(target=self._relay, args=(*listener.accept(), node),
                             daemon=True).start()

    def _relay(self, near, address, node):
        name = socket_name(address[1], split(node.peer)[1])
        caller = next((one for one in self.nodes
                       if (process := one.process) and has_open(process, name)), None)
        with near, contextlib.suppress(OSError), socket.socket() as far:
            far.connect(split(node.listen))
            replies = iter(lambda: far.recv(1 << 16), b"")
            back = threading.Thread(target=self._copy, args=(far, replies, near, (node, caller)))
            back.start()
            self._copy(near, self._requests(near, node), far, (caller, node))
            back.join()

    def _requests(self, source, node):
        """Ends the connection in place of a call that is held back, so that its sender retries."""
        greeting = None
        for frame in frames(source):
            greeting = greeting or frame
            chance = self.chance
            if chance and frame[12] == CALL and chance.random() < 0.3:
                delay = chance.uniform(0.01, 1.5)
                late = threading.Timer(delay, self._send, (node, greeting, frame))
                late.start()
                self.late_calls.append(late)
                if chance.random() < 0.1:
                    return
            yield frame

    @staticmethod
    def _send(node, greeting, frame):
        with contextlib.suppress(OSError), socket.create_connection(split(node.listen), 1) as link:
            link.sendall(greeting + frame)
            link.recv(1 << 16)

    def _copy(self, source, messages, target, link):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for data in messages:
                while link in self.cuts:
                    time.sleep(0.02)
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
