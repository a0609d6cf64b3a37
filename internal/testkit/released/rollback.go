package released

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// ForgottenTopic was created by the metadata that a rolled back set has lost.
	ForgottenTopic = "forgotten"
	// extendedTopic has a record that only the lost metadata's retention keeps.
	extendedTopic = "extended"
)

// WriteBeforeSnapshot stores the data whose metadata survives in a rolled back set.
func (c *Client) WriteBeforeSnapshot() {
	c.createTopic(codecsTopic, 2)
	c.writeCodecs(codecsTopic)
	c.createTopic(extendedTopic, 1, "retention.ms=60000")
	if c.set.Format >= 4 {
		c.writeTiered()
		c.writeSchemas()
	}
}

// WriteAfterSnapshot stores the data whose metadata is lost.
func (c *Client) WriteAfterSnapshot() {
	c.createTopic(ForgottenTopic, 1)
	c.produce(c.kafka, &kgo.Record{Topic: ForgottenTopic, Value: []byte("only copy")})
	if c.set.Format >= 4 { // earlier releases apply the restored retention
		c.setConfig(kmsg.ConfigResourceTypeTopic, extendedTopic, "retention.ms", "-1")
		c.produce(c.kafka, &kgo.Record{Topic: extendedTopic, Value: []byte("old"), Timestamp: time.Now().Add(-30 * time.Second)})
		c.produceEach(c.kafka, TieredTopic, 0, 3)
		c.awaitTiered()
	}
}
