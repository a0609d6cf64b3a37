package released

// This file has the data that a cluster keeps without serving it.

const (
	// deletedTopic is in its grace period, with three records and the offset 2 of deletedTopicGroup.
	deletedTopic      = "mistake"
	deletedTopicGroup = "reader"
)

// WriteDeleted leaves one topic deleted, one undeleted under another name, and one purged.
func (c *Client) WriteDeleted(gregor Command) {
	writer := NewClient(c.ctx, c.fail, c.set, c.seed, c.dial) // franz-go would remember the former name of a topic ID
	defer writer.Close()
	for _, topic := range []string{deletedTopic, "former", "purged"} {
		writer.createTopic(topic, 1, "max.message.bytes=400000")
		writer.produceEach(writer.kafka, topic, 0, 3)
		writer.commit(deletedTopicGroup, topic, 0, 2)
	}
	gregor("topics", "delete", deletedTopic, "former")
	gregor("topics", "delete", "purged", "--purge")
	gregor("topics", "undelete", "former", "--as", "renamed")
	c.awaitCommit(deletedTopicGroup, "renamed", 2)
	gregor("topics", "alter", "renamed", "--config", "gregor.deletion.protection=true")
}

func (c *Client) observeKept(f *facts) {
	deleted, err := c.operator().ListDeletedTopics(c.ctx)
	c.must(err)
	for _, t := range deleted.Topics {
		f.add("deleted %s id=%s partitions=%d time=%d expires=%d", t.Name, t.ID, t.Partitions, t.Deleted.UnixMilli(), t.Expires.UnixMilli())
	}
	dirs, err := c.operator().ListSetAside(c.ctx)
	c.must(err)
	for _, d := range dirs {
		f.add("set-aside %s node=%d reason=%s start=%d end=%d unserved=%t", d.Name(), d.Node, d.Reason, d.StartOffset, d.EndOffset, d.Unserved)
	}
}
