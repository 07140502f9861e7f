"""Temporary Kafka-compatible clusters for tests."""

from ._cluster import Cluster, ClusterError, Node

__all__ = ["Cluster", "ClusterError", "Node"]
