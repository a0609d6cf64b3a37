package released

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// SourceNode is the ID of the only node of another cluster, which is the source of the mirrors.
const SourceNode = 9

// Each mirror is named after its state, and copies the topic with that name after copyPrefix.
const (
	copyPrefix    = "copy."
	followerGroup = "follower" // commits at the source
)

func mirrorNames() []string {
	return []string{"running", "paused", "promoted", "failed-over", "failed", "recovered"}
}

// A Command runs the release's command line against the set's cluster.
type Command func(args ...string)

// source returns a client of SourceNode, which the caller closes.
func (c *Client) source() *Client {
	set := c.set
	set.Nodes = 1
	return NewClient(c.ctx, c.fail, set, c.address(SourceNode, 0), c.dial)
}

// WriteSource stores the part of the source's data that survives when the generator rolls the source back.
func (c *Client) WriteSource() {
	source := c.source()
	defer source.Close()
	for _, name := range mirrorNames() {
		source.createTopic(copyPrefix+name, 1, "retention.ms=2000000000")
		source.produceEach(source.kafka, copyPrefix+name, 0, 3)
	}
	source.transact("copied", kgo.TryAbort, copyPrefix+"running", 0)
	source.transact("copied", kgo.TryCommit, copyPrefix+"running", 0)
	source.commit(followerGroup, copyPrefix+"running", 0, 2)
}

// WriteMirrors creates the mirrors. Two of them copy records that the source is about to lose.
func (c *Client) WriteMirrors(gregor Command) {
	source := c.source()
	defer source.Close()
	source.produceEach(source.kafka, copyPrefix+"failed", 0, 2)
	source.produceEach(source.kafka, copyPrefix+"recovered", 0, 2)
	for _, name := range mirrorNames() {
		gregor("mirror", "create", name, "--from", source.seed, "--topics", copyPrefix+name, "--replication-factor", fmt.Sprint(c.set.Nodes))
		c.awaitCopy(source, name)
	}
	gregor("mirror", "alter", "paused", "--retention", "local", "--throttle", "1MB", "--groups", "none")
	gregor("configs", "set", "topic:"+copyPrefix+"running", "retention.ms=3000000000")
}

// ChangeMirrors brings each mirror into its state, after the source was rolled back.
func (c *Client) ChangeMirrors(gregor Command) {
	c.awaitMirror("failed", mirroring.Failed)
	c.awaitMirror("recovered", mirroring.Failed)
	gregor("mirror", "recover", "recovered", "--execute")
	c.awaitMirror("recovered", mirroring.Mirroring)
	gregor("mirror", "pause", "paused")
	gregor("mirror", "promote", "promoted", "--execute")
	gregor("mirror", "failover", "failed-over", "--execute")
	c.produceEach(c.kafka, copyPrefix+"promoted", 0, 1)
	c.awaitCommit(followerGroup, copyPrefix+"running", 2)
}

func (c *Client) awaitMirror(name string, state mirroring.State) {
	c.await("mirror "+name, func() error {
		m, err := c.operator().DescribeMirror(c.ctx, name, "")
		if err == nil && m.State != state {
			return fmt.Errorf("got %+v, want the state %s", m, state)
		}
		return err
	})
}

// awaitCopy waits until a mirror's topic ends where the source's does.
func (c *Client) awaitCopy(source *Client, name string) {
	c.await("mirror "+name, func() error {
		got, want := c.listOffset(copyPrefix+name, 0, latest, uncommitted), source.listOffset(copyPrefix+name, 0, latest, uncommitted)
		if got != want {
			return fmt.Errorf("the copy ends at %d, want %d", got, want)
		}
		return nil
	})
}

func (c *Client) observeMirrors(f *facts) {
	list, err := c.operator().ListMirrors(c.ctx)
	c.must(err)
	for _, listed := range list {
		m, err := c.operator().DescribeMirror(c.ctx, listed.Name, "")
		c.must(err)
		definition, err := json.Marshal(m.Definition)
		c.must(err)
		f.add("mirror %s source=%s created=%d %s", m.Name, m.SourceClusterID, m.Created, definition)
		for _, t := range m.Topics {
			f.add("copy %s %s overrides=%v", t.Name, t.State, t.OverriddenConfigs)
			if at := t.Partitions[0].PromotedAt; at != nil {
				f.add("copy %s promoted=%d", t.Name, *at)
			}
		}
	}
}
