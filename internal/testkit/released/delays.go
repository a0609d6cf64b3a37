package released

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// From format 5 on, one mirror waits for its delay before it follows three changes at the source.
const (
	delayedMirror = "delayed"
	mirrorDelay   = 2 * time.Hour

	purgedCopy    = copyPrefix + "delayed-records" // the source has deleted the offsets 0 and 1
	shortenedCopy = copyPrefix + "delayed-config"  // the source has lowered retention.ms to shortRetention
	goneCopy      = copyPrefix + "delayed-topic"   // the source has deleted the topic

	shortRetention = "1000000000"
)

func delayedCopies() []string { return []string{purgedCopy, shortenedCopy, goneCopy} }

// WriteDelayed creates delayedMirror, and waits until it has stored the changes that it does not follow yet.
func (c *Client) WriteDelayed(gregor Command) {
	source := c.source()
	defer source.Close()
	for _, topic := range delayedCopies() {
		source.createTopic(topic, 1, "retention.ms=2000000000")
		source.produceEach(source.kafka, topic, 0, 3)
	}
	gregor("mirror", "create", delayedMirror, "--from", source.seed, "--topics", strings.Join(delayedCopies(), "|"),
		"--replication-factor", fmt.Sprint(c.set.Nodes), "--delay", mirrorDelay.String())
	for _, topic := range delayedCopies() {
		c.awaitCopy(source, strings.TrimPrefix(topic, copyPrefix))
	}

	source.deleteRecords(purgedCopy, 2)
	source.setConfig(kmsg.ConfigResourceTypeTopic, shortenedCopy, "retention.ms", shortRetention)
	_, err := source.admin.DeleteTopic(c.ctx, goneCopy)
	c.must(err)
	c.await("mirror "+delayedMirror, func() error {
		m, err := c.operator().DescribeMirror(c.ctx, delayedMirror, "")
		if err != nil {
			return err
		}
		for _, topic := range delayedCopies() {
			if !slices.ContainsFunc(m.Notices, func(text string) bool { return strings.Contains(text, topic) }) {
				return fmt.Errorf("got the notices %q, want one about %s", m.Notices, topic)
			}
		}
		return nil
	})
}
