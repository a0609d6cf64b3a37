"""Clusters and their nodes."""

from collections.abc import Mapping, Sequence
from typing import Any, Self, TypedDict

from ._error import GregorError
from ._launcher import Launcher
from ._log import Log, observers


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
    """Kafka brokers on loopback ports, with temporary data. Threads may share a cluster.

    The constructor returns when the brokers serve clients. Use a with statement, or call close.

    Args:
        nodes: The number of brokers. The default is 1, or the length of ports or node_ids.
        topics: The topics to create: a list of names, or the options for each name.
        settings: Broker settings, such as {"num.partitions": 3}.
        registry: Whether to start the schema registry.
        registry_port: Starts the schema registry on this port.
        ports: The port of each node, such as [9092]. The default is free ports.
        node_ids: The ID of each node. The default is 1, 2 and so on.
        tls: Whether to encrypt connections; see ca_file.
        users: Requires SASL, and has the password of each user for PLAIN and SCRAM.
        acls: All that is allowed, as rules such as "alice read,write topic:orders".
        listeners: Replaces the default listener, such as ["PLAINTEXT", "SSL://localhost:9093"].

    Raises:
        GregorError: An option is invalid, or a node did not start.
    """

    def __init__(
        self,
        *,
        nodes: int | None = None,
        topics: list[str] | tuple[str, ...] | Mapping[str, Topic] | None = None,
        settings: Mapping[str, str | float | bool] | None = None,
        registry: bool = False,
        registry_port: int | None = None,
        ports: Sequence[int] | None = None,
        node_ids: Sequence[int] | None = None,
        tls: bool | None = None,
        users: Mapping[str, str] | None = None,
        acls: Sequence[str] | None = None,
        listeners: Sequence[str] | None = None,
    ) -> None:
        self._ready: dict[str, Any] = {}
        self._launcher = Launcher()
        try:
            self._ready = self._launcher.request(
                "create",
                nodes=nodes,
                topics=topics,
                settings=settings,
                registry=registry,
                registryPort=registry_port,
                ports=ports,
                nodeIds=node_ids,
                tls=tls,
                users=users,
                acls=acls,
                listeners=listeners,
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

    @property
    def listeners(self) -> dict[str, str]:
        """The bootstrap servers of each listener, by its name."""
        return dict(self._ready["listeners"])

    @property
    def ca_file(self) -> str:
        """The path of the PEM certificate that clients must trust. Raises GregorError without TLS."""
        return self._tls_file("caFile")

    @property
    def client_cert_file(self) -> str:
        """The path of a PEM file with the key and certificate of the user CN=client. Raises GregorError without TLS."""
        return self._tls_file("clientCertFile")

    def _tls_file(self, field: str) -> str:
        if field not in self._ready:
            raise GregorError("the cluster has created no certificates; start it with tls=True")
        return str(self._ready[field])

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
        """Return a node. By default, IDs begin at 1."""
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
