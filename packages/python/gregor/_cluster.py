"""Clusters and their nodes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypedDict

from ._error import GregorError
from ._launcher import Launcher
from ._log import Log, observers

if TYPE_CHECKING:
    from typing_extensions import Self


class Topic(TypedDict, total=False):
    """The options of a topic. The broker's defaults apply to those that are missing."""

    partitions: int
    replicas: int
    configs: Mapping[str, str | float | bool]


class Node:
    """One process of a cluster, from Cluster.node. It keeps its address and data across restarts."""

    def __init__(self, launcher: Launcher, node_id: int) -> None:
        self._launcher = launcher
        self._id = node_id

    def stop(self) -> None:
        """Shut the node down cleanly, if it is running."""
        self._launcher.request("stop", node=self._id)

    def kill(self) -> None:
        """End the node as a crash would, if it is running."""
        self._launcher.request("kill", node=self._id)

    def start(self) -> None:
        """Start the node if it is down. Wait until it is in sync, unless a majority of the nodes is still down."""
        self._launcher.request("start", node=self._id)

    def restart(self) -> None:
        """Stop the node and start it."""
        self._launcher.request("restart", node=self._id)


class Cluster:
    """Kafka brokers on free loopback ports, with temporary data. Threads may share a cluster.

    The constructor returns when the brokers serve clients. Use a with statement, or call close.

    Args:
        nodes: The number of brokers.
        topics: The topics to create: a list of names, or the options for each name.
        settings: Broker settings, such as {"num.partitions": 3}.
        registry: Whether to start the schema registry.

    Raises:
        GregorError: An option is invalid, or a node did not start.
    """

    def __init__(
        self,
        *,
        nodes: int = 1,
        topics: list[str] | tuple[str, ...] | Mapping[str, Topic] | None = None,
        settings: Mapping[str, str | float | bool] | None = None,
        registry: bool = False,
    ) -> None:
        self._ready: dict[str, Any] = {}
        self._launcher = Launcher()
        try:
            self._ready = self._launcher.request(
                "create", nodes=nodes, topics=topics, settings=settings, registry=registry
            )
            self._log = Log(self._ready["logFile"], self.bootstrap_servers)
        except BaseException:
            self._launcher.close()
            raise
        for observe in observers:
            observe(self._log)

    @property
    def bootstrap_servers(self) -> str:
        """The value for a client's bootstrap.servers."""
        return str(self._ready["bootstrapServers"])

    @property
    def cluster_id(self) -> str:
        """The cluster ID that clients see."""
        return str(self._ready["clusterId"])

    @property
    def registry_url(self) -> str:
        """The URL of the schema registry. Raises GregorError if the registry is off."""
        if "registryUrl" not in self._ready:
            raise GregorError("the schema registry is off; start the cluster with registry=True")
        return str(self._ready["registryUrl"])

    def create_topic(
        self,
        name: str,
        *,
        partitions: int | None = None,
        replicas: int | None = None,
        configs: Mapping[str, str | float | bool] | None = None,
    ) -> None:
        """Create a topic and wait until its partitions have leaders. Raises GregorError if it exists."""
        options = {"partitions": partitions, "replicas": replicas, "configs": configs}
        self._launcher.request("createTopics", topics={name: {k: v for k, v in options.items() if v is not None}})

    def node(self, node_id: int) -> Node:
        """Return a node. IDs begin at 1."""
        ids = [node["nodeId"] for node in self._ready["nodes"]]
        if node_id not in ids:
            raise GregorError(f"there is no node {node_id!r}; the node IDs are {ids}")
        return Node(self._launcher, node_id)

    def restart(self) -> None:
        """Stop all nodes and start them, with the same addresses and data."""
        self._launcher.request("restart")

    def log(self) -> str:
        """Return the log of all nodes, also after close."""
        return self._log.read().decode(errors="replace")

    def close(self) -> None:
        """Kill the nodes and delete their data. A second call, or one in a forked child, has no effect."""
        self._log.close()
        self._launcher.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<gregor.Cluster {self._ready.get('bootstrapServers', '(starting)')}>"
