package controllers

import (
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// directoryID returns the ID of a node's log directory.
func directoryID(c *harness.TestCluster, node int) uuid.UUID {
	meta, err := checkpoint.ReadMetaProperties(c.Node(node).Disk, "/data/meta.properties")
	c.Must(err)
	return meta.DirectoryID
}
