package released

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// The topics whose lost offsets consumers skip, from format 5 on. Each partition has one replica, on node 1.
const (
	// GapTopic has lost records in a power loss. Partition 0 has lost the end of its first segment. The others have lost
	// the end of the log, and only partition 1 has later records.
	GapTopic = "gaps"
	// GapStart is the first lost offset in each partition of GapTopic.
	GapStart = 3
	// AcceptedTopic had a corrupt batch at offset 1, whose hold the operator has accepted.
	AcceptedTopic = "accepted"
)

// tailGapEnd is the offset after the gap in the partitions 1 and 2 of GapTopic.
const tailGapEnd = 5

// WriteUnsynced stores the records of which the generator's power loss takes a part.
func (c *Client) WriteUnsynced() {
	c.createOnFirstNode(GapTopic, 3)
	plain := c.open(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	defer plain.Close()
	c.produceEach(plain, GapTopic, 0, 10)
	c.produceEach(plain, GapTopic, 1, tailGapEnd)
	c.produceEach(plain, GapTopic, 2, tailGapEnd)
}

func (c *Client) writeAfterPowerLoss() {
	c.produceEach(c.kafka, GapTopic, 1, 2)
	c.createOnFirstNode(AcceptedTopic, 1)
	c.produceEach(c.kafka, AcceptedTopic, 0, 3)
}

// AcceptLoss accepts the hold of AcceptedTopic, and leaves the other holds open.
func (c *Client) AcceptLoss(gregor Command) {
	c.read(AcceptedTopic, 0, uncommitted) // the broker finds the corruption when a consumer reads it
	holds := c.holds()
	i := slices.IndexFunc(holds, func(h hold.Hold) bool { return h.Topic == AcceptedTopic })
	if i < 0 {
		c.fail.Fatalf("got the holds %+v, want one of the topic %s", holds, AcceptedTopic)
	}
	gregor("holds", "accept", holds[i].ID, "--execute")
}

func (c *Client) holds() []hold.Hold {
	holds, err := c.operator().ListHolds(c.ctx)
	c.must(err)
	return holds
}

// observeHolds has the IDs only of corrupt offsets, because the others depend on paths or on the text of the cause.
func (c *Client) observeHolds(f *facts) {
	for _, h := range c.holds() {
		fact := fmt.Sprintf("hold %s %s nodes=%v acceptable=%t", h.Scope(), h.Code, h.Nodes, h.Remedy == "")
		if h.Code == problem.RecordsCorrupt {
			fact += " id=" + h.ID
		}
		f.add("%s", fact)
	}
}
