package controller

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func topicSets(img *metadata.Image, name, key string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfigs(name)[key]), "true")
}

// giveUpLostDisk lets a requested unclean election choose the only replica of a tiered partition although its broker runs
// without the replica's disk. The broker creates the log in another directory, and continues after the tier.
func (c *partitionChange) giveUpLostDisk(t *metadata.Topic) {
	if len(c.replicas) != 1 || slices.ContainsFunc(c.replicas, c.mayLead) || !topicSets(c.set.img, t.Name, tieredKey) {
		return
	}
	b := c.set.broker(c.replicas[0])
	if b.Active() && len(b.LogDirs) > 0 {
		c.moved, c.movedOn, c.recovery = &b.LogDirs[0], b.ID, metadata.Recovering
	}
}

// verifyOnlyReplica makes the only replica of a tiered partition compare its log with the tier before it serves requests.
// Its broker has crashed or has returned to a snapshot. With ELR, the unclean election that follows has the same effect.
func (c *partitionChange) verifyOnlyReplica(t *metadata.Topic) {
	b := c.set.broker(c.lost)
	if !c.set.elr && len(c.replicas) == 1 && reportsLogs(b) && b.Serves(c.directory(b.ID)) && topicSets(c.set.img, t.Name, tieredKey) {
		c.recovery = metadata.Recovering
	}
}
