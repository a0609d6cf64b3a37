"""A Kafka broker or cluster for tests, run by the gregor binary in this package."""

from ._cluster import Cluster, Node, Topic
from ._error import GregorError

__all__ = ["Cluster", "GregorError", "Node", "Topic"]
