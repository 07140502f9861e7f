"""A wrapper of `raftsman cluster --temporary`."""

import atexit
import json
import os
import threading
from collections import deque
from collections.abc import Iterable, Mapping
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen, run
from typing import Any, Self

open_clusters: list[Cluster] = []
# The logs of clusters whose `with` block has raised an exception, for the pytest plugin.
saved_logs: deque[str] = deque(maxlen=8)


class ClusterError(RuntimeError):
    """The cluster failed to start, or rejected a request."""


class Node:
    """One process of a cluster. A node keeps its ports and data when it restarts."""

    def __init__(self, cluster: Cluster, description: Mapping[str, Any]) -> None:
        self._cluster = cluster
        self.id: int = description["id"]
        self.address: str = description["address"]
        self.schema_registry_url: str | None = description["schema_registry_url"]
        self.health_url: str | None = description["health_url"]
        self.log = Path(description["log"])

    def __repr__(self) -> str:
        return f"<Node {self.id} at {self.address}>"

    def kill(self) -> None:
        """Kill the node with SIGKILL."""
        self._cluster._request(f"kill {self.id}")

    def stop(self) -> None:
        """Perform a controlled shutdown."""
        self._cluster._request(f"stop {self.id}")

    def pause(self) -> None:
        """Suspend the node with SIGSTOP. Its connections stay open."""
        self._cluster._request(f"pause {self.id}")

    def resume(self) -> None:
        """Resume a paused node, and wait as `start` does."""
        self._cluster._request(f"resume {self.id}")

    def start(self) -> None:
        """Start the node. If a majority of the nodes is running, wait until the node is in sync."""
        self._cluster._request(f"start {self.id}")


class Fault:
    """A fault of requests, which applies until it is removed or its `with` block ends."""

    def __init__(self, cluster: Cluster, fault_id: int) -> None:
        self._cluster = cluster
        self._final_count: int | None = None
        self.id = fault_id

    @property
    def applied(self) -> int:
        """The number of requests to which the fault has applied."""
        if self._final_count is not None:
            return self._final_count
        faults, _ = self._cluster._fault_command("list")
        return sum(fault["applied"] for fault in faults if fault["id"] == self.id)

    def remove(self) -> None:
        """End the fault. Raise `ClusterError` if it never applied, unless it is optional."""
        if self._final_count is None:
            fault, error = self._cluster._fault_command("remove", str(self.id))
            self._final_count = fault["applied"]
            if error:
                raise ClusterError(error)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, exception_type: type[BaseException] | None, *_: object) -> None:
        try:
            self.remove()
        except ClusterError:
            # The block's own exception says more.
            if exception_type is None:
                raise


class Cluster:
    """A cluster that is ready when the constructor returns, and ends with `close` or with this process.

    `topics` maps names to partition counts, or lists names. `overrides` holds broker settings.
    `secure` enables TLS, SASL and ACLs. `base_port` fixes the client ports.
    `topic_configs` maps names in `topics` to their settings. `first_node_id` is the lowest node ID.
    """

    def __init__(
        self,
        nodes: int = 3,
        *,
        topics: Mapping[str, int] | Iterable[str] = (),
        overrides: Mapping[str, object] | None = None,
        secure: bool = False,
        base_port: int | None = None,
        topic_configs: Mapping[str, Mapping[str, object]] | None = None,
        first_node_id: int | None = None,
    ) -> None:
        if isinstance(topics, Mapping):
            topics = [f"{name}:{partitions}" for name, partitions in topics.items()]
        self._binary = _find_binary()
        command = [self._binary, "cluster", "--temporary", f"--nodes={nodes}"]
        command += [f"--topic={topic}" for topic in ([topics] if isinstance(topics, str) else topics)]
        command += [f"--override={key}={_setting(value)}" for key, value in (overrides or {}).items()]
        command += ["--secure"] if secure else []
        command += [] if base_port is None else [f"--base-port={base_port}"]
        command += [] if first_node_id is None else [f"--first-node-id={first_node_id}"]
        for topic, settings in (topic_configs or {}).items():
            command += [f"--topic-config={topic}:{key}={_setting(value)}" for key, value in settings.items()]
        try:
            # In its own session, the cluster survives a Ctrl-C in a debugger or notebook.
            self._process = Popen(command, bufsize=0, stdin=PIPE, stdout=PIPE, stderr=PIPE, start_new_session=True)
        except OSError as error:
            raise ClusterError(f"cannot run {command[0]}: {error}; reinstall it or set RAFTSMAN_BINARY") from error
        assert self._process.stdin and self._process.stdout and self._process.stderr
        self._input, self._output, self._errors = self._process.stdin, self._process.stdout, self._process.stderr
        self._lock = threading.Lock()
        self._unread = 1
        self.nodes: list[Node] = []
        open_clusters.append(self)
        try:
            description = self._response()
        except BaseException:
            self.close()
            raise
        self.bootstrap_servers: str = description["bootstrap_servers"]
        self.client_properties: dict[str, str] = description["client_properties"]
        self.schema_registry_url: str | None = description["schema_registry_url"]
        self.http_proxy_url: str | None = description["http_proxy_url"]
        self.console_url: str | None = description["console_url"]
        self.directory = Path(description["directory"])
        self.nodes = [Node(self, node) for node in description["nodes"]]

    def node(self, node_id: int) -> Node:
        """Return the node with this ID. By default, IDs start at 1."""
        for node in self.nodes:
            if node.id == node_id:
                return node
        raise ClusterError(f"there is no node {node_id}; the node IDs are {self.nodes[0].id} to {self.nodes[-1].id}")

    def leader(self, topic: str, partition: int = 0) -> Node:
        """Return the leader of a partition. Wait for a failover that is in progress."""
        return self.node(self._request(f"leader {topic} {partition}")["node"]["id"])

    def fault(
        self,
        request: str,
        action: str,
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        times: int | None = None,
        optional: bool = False,
    ) -> Fault:
        """Add a fault to the `produce`, `fetch`, `commit` or `end-transaction` requests that match the filters.

        `action` is `reject ERROR`, `lose-response` or `delay DURATION`. The fault ends after `times` requests.
        """
        values = {
            "topic": topic,
            "partition": partition,
            "group": group,
            "transactional-id": transactional_id,
            "client-id": client_id,
            "times": times,
        }
        flags = [f"--{name}={value}" for name, value in values.items() if value is not None]
        fault, _ = self._fault_command("add", *flags, *(["--optional"] if optional else []), "--", request, action)
        return Fault(self, fault["id"])

    def logs(self, lines: int = 200) -> str:
        """Return the last lines of each node's log."""
        parts = []
        for node in self.nodes:
            parts.append(f"--- node {node.id} at {node.address} ---\n")
            try:
                with node.log.open(encoding="utf-8", errors="replace") as log:
                    parts.extend(deque(log, maxlen=lines))
            except OSError as error:
                parts.append(f"cannot read the log: {error}\n")
        return "".join(parts)

    def close(self) -> None:
        """End the nodes and remove their files."""
        if self._input.closed:
            return
        # Unlike the end of the input, the signal also cancels a request that is in progress.
        self._process.terminate()
        self._process.wait()
        errors = self._errors.read().decode(errors="replace").strip()
        self._release()
        if self._process.returncode == 1 and errors:
            raise ClusterError(errors)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, exception_type: type[BaseException] | None, *_: object) -> None:
        if exception_type is None:
            self.close()
            return
        saved_logs.append(self.logs())
        # The block's own exception says more than a fault that never applied.
        with suppress(ClusterError):
            self.close()

    def _release(self) -> None:
        open_clusters.remove(self)
        for pipe in (self._input, self._output, self._errors):
            pipe.close()

    def _fault_command(self, *words: str) -> tuple[Any, str]:
        """Return the command's JSON, and its message if it has failed after printing that."""
        variables = {**os.environ, "RAFTSMAN_CLUSTER": json.dumps({"directory": str(self.directory)})}
        command = [self._binary, "fault", "--json", *words]
        result = run(command, env=variables, stdin=DEVNULL, capture_output=True, encoding="utf-8", check=False)
        error = result.stderr.strip() or f"raftsman exited with code {result.returncode}"
        if not result.stdout:
            raise ClusterError(error)
        return json.loads(result.stdout), error if result.returncode else ""

    def _request(self, line: str) -> dict[str, Any]:
        if self._input.closed:
            raise ClusterError("the cluster is closed, or belongs to the parent process")
        with self._lock:
            # If the process has exited, reading the response reports the reason.
            with suppress(BrokenPipeError):
                self._input.write(line.replace("\n", " ").encode() + b"\n")
            self._unread += 1
            return self._response()

    def _response(self) -> dict[str, Any]:
        # Skips the responses to interrupted requests.
        while self._unread:
            line = self._output.readline()
            if not line:
                errors = self._errors.read().decode(errors="replace").strip()
                raise ClusterError(errors or f"raftsman exited with code {self._process.wait()}")
            self._unread -= 1
        response: dict[str, Any] = json.loads(line)
        if not response["ok"]:
            raise ClusterError(response["error"])
        return response


def _setting(value: object) -> str:
    if isinstance(value, (list, tuple)):
        return ",".join(map(_setting, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def _find_binary() -> str:
    if os.environ.get("RAFTSMAN_BINARY"):
        return os.environ["RAFTSMAN_BINARY"]
    # The environment may not be activated. The first path is the location after `pip install --target`.
    candidates = [Path(__file__).parent.parent / "bin" / "raftsman"]
    with suppress(metadata.PackageNotFoundError):
        candidates += [Path(file.locate()) for file in metadata.files("raftsman") or [] if file.name == "raftsman"]
    return next((str(path) for path in candidates if path.is_file()), "raftsman")


@atexit.register
def _close_all() -> None:
    for cluster in open_clusters.copy():
        cluster.close()


def _release_all() -> None:
    for cluster in open_clusters.copy():
        cluster._release()


# A forked child that held the pipes would keep the cluster running after its parent is killed.
os.register_at_fork(after_in_child=_release_all)
