package controller

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func topicSets(img *metadata.Image, name, key string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfigs(name)[key]), "true")
}

// verifyOnlyReplica makes the only replica of a tiered partition compare its log with the tier before it serves
// requests. Its broker has crashed or has returned to a snapshot. With ELR, the unclean election that follows has the
// same effect.
func (c *partitionChange) verifyOnlyReplica(t *metadata.Topic) {
	b := c.set.broker(c.lost)
	staysInISR := !c.set.elr && len(c.replicas) == 1
	canVerify := staysInISR && reportsLogs(b) && b.Serves(c.directory(b.ID))
	// Without RECOVERING the election looks clean, and an early append could reuse offsets that the tier holds.
	if canVerify && topicSets(c.set.img, t.Name, tieredKey) {
		c.recovery = metadata.Recovering
	}
}
