package quorum

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var migrations = flag.Int("migrations", 0, "number of seeds of TestVotersWithDifferentNumberings; the default depends on LONG")

// A kafkaStep is a batch without anchors, as Kafka writes it, and the image after it.
type kafkaStep struct {
	batch record.Batch
	image *metadata.Image
}

// A migratingCluster is a quorum whose directories pass between gregor and an imitation of Kafka.
type migratingCluster struct {
	*cluster
	linked map[int32]*linkedNode
	topics int // the number of the last topic
}

func (c *migratingCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// extend returns steps followed by count batches of an epoch, each with a new topic and a random number of records.
func (c *migratingCluster) extend(steps []kafkaStep, epoch int32, count int) []kafkaStep {
	steps = slices.Clone(steps)
	for range count {
		c.topics++
		img, records := steps[len(steps)-1].image, metatest.TopicRecords(c.topics)
		for range c.rng.IntN(3) {
			records = append(records, metadata.NewNoOpRecord())
		}
		batch, err := metalog.ProposedBatch(records, metadata.LevelCurrent, epoch, 1)
		c.must(err)
		batch.SetBaseOffset(img.Offset + 1)
		img, _, err = img.Apply(records, batch.LastOffset(), epoch)
		c.must(err)
		steps = append(steps, kafkaStep{batch, img})
	}
	return steps
}

// runKafka continues the equal logs of the stopped voters, which end with img. One voter misses committed batches, and
// may have others instead. Some voters keep their old files, and the others begin at a random snapshot. It returns the
// committed image.
func (c *migratingCluster) runKafka(img *metadata.Image, epoch int32, fresh bool) *metadata.Image {
	common := c.extend([]kafkaStep{{image: img}}, epoch, 1+c.rng.IntN(12))
	committed, lagging := c.extend(common, epoch+1, 2+c.rng.IntN(12)), c.ids[c.rng.IntN(3)]
	for _, id := range c.ids {
		n, steps, known := c.nodes[id], committed, len(committed)
		switch {
		case id != lagging:
		case c.rng.IntN(2) == 0:
			steps, known = c.extend(common, epoch, c.rng.IntN(20)), len(common)
		default:
			known = 1 + c.rng.IntN(known-1)
			steps = steps[:known]
		}
		if fresh || c.rng.IntN(2) == 0 {
			steps = steps[c.rng.IntN(known):]
			c.must(vfs.RemoveAll(n.fs, metatest.LogDir(n.dir)))
			c.must(metalog.WriteRestored(n.fs, n.dir, steps[0].image, 1))
		}
		var segment []byte
		for _, s := range steps[1:] {
			segment = append(segment, s.batch...)
		}
		c.must(vfs.WriteFileAtomic(n.fs, filepath.Join(metatest.LogDir(n.dir), fmt.Sprintf("%020d.log", steps[0].image.Offset+1)), segment))
	}
	return committed[len(committed)-1].image
}

// grow commits new topics, and waits until all running voters have the leader's image and bytes. The topics of before must
// be among them.
func (c *migratingCluster) grow(before *metadata.Image, count int) *metadata.Image {
	c.t.Helper()
	leader := c.nodes[c.leader()]
	for range count {
		c.topics++
		mustPropose(c.t, leader.q, metatest.TopicRecords(c.topics)...)
	}
	img := leader.q.Image()
	if got, want := len(img.TopicNames()), len(before.TopicNames())+count; got != want ||
		slices.ContainsFunc(before.TopicNames(), func(name string) bool { return img.Topic(name) == nil }) {
		c.t.Fatalf("got the topics %v, want %v and %d more", img.TopicNames(), before.TopicNames(), count)
	}
	for id, n := range c.nodes {
		if n.q == nil {
			continue
		}
		c.await("the leader's offset", func() bool { return n.q.Image().Offset == img.Offset })
		from := max(n.q.log.StartOffset(), leader.q.log.StartOffset())
		if !slices.Equal(metatest.StateOf(n.q.Image()), metatest.StateOf(img)) ||
			!bytes.Equal(metatest.LogBytes(c.t, n.fs, n.dir, from), metatest.LogBytes(c.t, leader.fs, leader.dir, from)) {
			c.t.Fatalf("node %d differs from the leader", id)
		}
	}
	return img
}

// startAndCrash starts a voter that loses power after a random number of file operations, and starts it again.
func (c *migratingCluster) startAndCrash(n *linkedNode) {
	n.start(c.cluster)
	crashed := metatest.CrashHook(n.fs, rand.New(rand.NewPCG(c.rng.Uint64(), 1)), c.rng.IntN(40))
	time.Sleep(time.Second)
	n.kill(c.cluster)
	if disk := crashed(); disk != nil {
		n.fs = disk
	}
	n.start(c.cluster)
}

// Voters that number the same batches differently elect a log with all committed batches, and converge. That holds for a
// voter that starts late or crashes while it catches up, and for directories that return from Kafka with old anchors.
func TestVotersWithDifferentNumberings(t *testing.T) {
	seeds := cmp.Or(*migrations, testsize.Of(4, 20))
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := new(migratingCluster)
				c.cluster, c.linked = newLinked(t, 1, 2, 3)
				defer c.stop()
				c.rng = rand.New(rand.NewPCG(uint64(seed), 0))
				img, _, err := metadata.NewImage("").Apply(DefaultRecords(), 20, 1)
				c.must(err)
				for round := range 3 {
					img = c.runKafka(img, img.Epoch+10, round == 0)
					order := c.rng.Perm(3)
					c.linked[c.ids[order[0]]].start(c.cluster)
					c.linked[c.ids[order[1]]].start(c.cluster)
					img = c.grow(img, 1+30*c.rng.IntN(2))
					c.startAndCrash(c.linked[c.ids[order[2]]])
					for range 2 {
						img = c.grow(img, 1)
						leader := c.linked[c.leader()]
						leader.kill(c.cluster)
						img = c.grow(img, 1)
						leader.start(c.cluster)
					}
					img = c.grow(img, 1)
					for _, n := range c.linked {
						n.kill(c.cluster)
					}
				}
			})
		})
	}
}

// A voter that has stored the leader's snapshot but cannot read it back stops. raft would otherwise continue with the
// entries that the snapshot has replaced, and panic.
func TestReceivedSnapshotCannotBeRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		c.awaitSame(c.leader())
		nodes[3].kill(c)
		c.createTopics(c.leader(), 0, 60)
		for _, id := range []int32{1, 2} { // a restart drops the entries before the snapshot
			nodes[id].kill(c)
			nodes[id].start(c)
		}
		nodes[3].start(c)
		nodes[3].fs.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpOpen && strings.HasSuffix(op.Name, ".checkpoint") {
				return syscall.EMFILE
			}
			return nil
		})
		c.await("the voter stops", func() bool { return nodes[3].q.store.Err() != nil })
		nodes[3].kill(c)
		nodes[3].start(c)
		c.awaitSame(c.leader())
	})
}
