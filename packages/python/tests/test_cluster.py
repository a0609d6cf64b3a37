import os
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from types import MappingProxyType

import pytest
from confluent_kafka.admin import AdminClient, ConfigResource
from support import TIMEOUT, read_first, write

from gregor import Cluster, GregorError


def listening(cluster):
    result = []
    for address in cluster.bootstrap_servers.split(","):
        host, port = address.split(":")
        with socket.socket() as connection:
            result.append(connection.connect_ex((host, int(port))) == 0)
    return result


@pytest.mark.gregor(settings=MappingProxyType({"num.partitions": 2}), topics={"a": {}, "b": {"partitions": 3}})
def test_options(gregor):
    gregor.create_topic("c", partitions=4, replicas=1, configs={"retention.ms": 2**53 + 1})
    admin = AdminClient({"bootstrap.servers": gregor.bootstrap_servers})
    metadata = admin.list_topics(timeout=TIMEOUT)
    assert metadata.cluster_id == gregor.cluster_id
    assert [len(metadata.topics[name].partitions) for name in "abc"] == [2, 3, 4]
    [configs] = admin.describe_configs([ConfigResource("topic", "c")]).values()
    assert configs.result()["retention.ms"].value == str(2**53 + 1)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"settings": {"num.partitions": "many"}}, "num.partitions.*many"),
        ({"settings": {"num.partitons": 1}}, "num.partitons"),
        ({"nodes": 2, "settings": {"node.id": 7}}, "node.id"),
        ({"topics": ["no spaces"]}, "no spaces"),
        ({"topics": {"t": {"partitons": 1}}}, "partitons"),
        ({"topics": "orders"}, "topics"),
        ({"nodes": 0}, "nodes"),
    ],
)
def test_invalid_options(options, message):
    with pytest.raises(GregorError, match=message):
        Cluster(**options).close()


def test_invalid_calls(gregor):
    with pytest.raises(GregorError, match="registry=True"):
        _ = gregor.registry_url
    with pytest.raises(GregorError, match="no node None"):
        gregor.node(None)
    with pytest.raises(TypeError, match="b'compact'"):
        gregor.create_topic("t", configs={"cleanup.policy": b"compact"})
    gregor.create_topic("last-topic")
    gregor.node(1).stop()  # flushes the log
    gregor.close()
    with pytest.raises(GregorError, match="closed"):
        gregor.restart()
    assert "last-topic" in gregor.log()


@pytest.mark.gregor(nodes=3, topics={"t": {"replicas": 3}})
def test_nodes_keep_their_addresses_and_data(gregor):
    write(gregor.bootstrap_servers, b"kept")
    gregor.node(2).kill()
    assert listening(gregor) == [True, False, True]
    gregor.node(2).start()
    gregor.node(3).stop()
    assert listening(gregor) == [True, True, False]
    gregor.node(3).restart()
    assert listening(gregor) == [True, True, True]
    gregor.restart()
    assert read_first(gregor.bootstrap_servers) == b"kept"


def test_threads_get_their_own_responses():
    def create_twice(name):
        cluster.create_topic(name)
        with pytest.raises(GregorError, match=name):
            cluster.create_topic(name)

    with ThreadPoolExecutor() as pool:  # the cluster must outlive the thread that starts it
        cluster = pool.submit(Cluster).result()
    with cluster, ThreadPoolExecutor(8) as pool:
        list(pool.map(create_twice, [f"topic-{i:02}" for i in range(24)]))


def test_the_response_to_an_interrupted_call_is_not_used(gregor):
    launcher = gregor._launcher._process
    launcher.send_signal(signal.SIGSTOP)
    os.waitpid(launcher.pid, os.WUNTRACED)

    def interrupt(*_):
        if gregor._launcher._pending:
            signal.setitimer(signal.ITIMER_REAL, 0)
            raise KeyboardInterrupt

    previous = signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
    with pytest.raises(KeyboardInterrupt):
        gregor.create_topic("t")
    signal.signal(signal.SIGALRM, previous)
    launcher.send_signal(signal.SIGCONT)
    with pytest.raises(GregorError, match="interrupted"):
        gregor.create_topic("t")


def test_a_killed_launcher_is_reported(gregor):
    gregor._launcher._process.kill()
    with pytest.raises(GregorError, match="status -9"):
        gregor.restart()


@pytest.mark.parametrize(
    ("contents", "message"),
    [("not for this platform", "cannot run .*GREGOR_BINARY"), ("#!/bin/sh\necho a; echo b >&2; exit 3", "3: a\nb")],
)
def test_unusable_binary(tmp_path, monkeypatch, contents, message):
    binary = tmp_path / "gregor"
    binary.write_text(contents)
    binary.chmod(0o755)
    monkeypatch.setenv("GREGOR_BINARY", str(binary))
    with pytest.raises(GregorError, match=message):
        Cluster()


def test_a_failed_cleanup_is_reported_once(tmp_path, monkeypatch):
    binary = tmp_path / "gregor"
    binary.write_text("""#!/bin/sh
        read -r _; echo '{"bootstrapServers": "", "logFile": ""}'
        read -r _; echo '{"error": "the directory is busy"}'; exit 1""")
    binary.chmod(0o755)
    monkeypatch.setenv("GREGOR_BINARY", str(binary))
    with Cluster() as cluster, pytest.raises(GregorError, match="^the directory is busy$"):
        cluster.close()


def test_the_module_passes_on_arguments_and_status():
    result = subprocess.run([sys.executable, "-m", "gregor", "no such"], capture_output=True, text=True, check=False)
    assert result.returncode == 2
    assert "no such" in result.stderr


def test_a_test_chooses_port_id_and_security():
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        secure = {"tls": True, "users": {"alice": "pencil"}, "acls": ["alice describe topic:seen"]}
        with Cluster(ports=[port], node_ids=[0], topics=["seen", "hidden"], **secure) as cluster:
            assert cluster.listeners == {"SASL_SSL": f"127.0.0.1:{port}"}
            cluster.node(0).restart()
            login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "alice", "sasl.password": "pencil"}
            tls = {"security.protocol": "SASL_SSL", "ssl.ca.location": cluster.ca_file}
            admin = AdminClient({"bootstrap.servers": f"localhost:{port}", **tls, **login})
            metadata = admin.list_topics(timeout=TIMEOUT)
            assert (list(metadata.brokers), list(metadata.topics)) == ([0], ["seen"])
