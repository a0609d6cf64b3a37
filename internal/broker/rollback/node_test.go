package rollback

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

var defaults = sync.OnceValue(config.Default)

// A node is broker 1 around a Tracker. It stands in for the broker's other parts, and for the controller.
type node struct {
	Tracker
	t       *testing.T
	fs      *vfs.Mem
	dir     string
	img     *metadata.Image
	logs    map[topic.Partition]*commitlog.Log
	started component.Stack
	output  strings.Builder

	offline, stopped atomic.Bool

	nextID   int64 // the controller's
	requests int
	failures int // of the next requests
}

func (n *node) NodeID() int32                                         { return 1 }
func (n *node) Logs() iter.Seq2[topic.Partition, *commitlog.Log]      { return maps.All(n.logs) }
func (n *node) Image() *metadata.Image                                { return n.img }
func (n *node) Ancestry() metalog.Ancestry                            { return nil }
func (n *node) Now() *config.Broker                                   { return defaults() }
func (n *node) UpdateLostTiering(*metadata.Image, ownership.Rollback) {}

func (n *node) OnlineDataDirs() []string {
	if n.offline.Load() {
		return nil
	}
	return []string{n.dir}
}

var errNoController = errors.New("no controller")

func (n *node) AllocateProducerIDs(context.Context, int32, int64) (int64, int, error) {
	n.requests++
	if n.failures > 0 {
		n.failures--
		return 0, 0, errNoController
	}
	n.nextID += 1000
	return n.nextID - 1000, 1000, nil
}

// run calls test in a bubble, with a node that has not started. Its metadata has the brokers 1 and 2, topic-1 and topic-2.
func run(t *testing.T, name string, test func(*testing.T, *node)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			n := &node{t: t, img: metadata.NewImage("c"), logs: map[topic.Partition]*commitlog.Log{}}
			n.fs, n.dir = metatest.MemDir(t)
			n.commit(1, &metadata.RegisterBrokerRecord{BrokerID: 1}, &metadata.RegisterBrokerRecord{BrokerID: 2})
			n.commit(1, append(metatest.TopicRecords(1), metatest.TopicRecords(2)...)...)
			defer n.stop()
			test(t, n)
		})
	})
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// commit changes the metadata without telling the Tracker.
func (n *node) commit(epoch int32, records ...metadata.Record) *metadata.Delta {
	n.t.Helper()
	img, d, err := n.img.Apply(records, n.img.Offset+10, epoch)
	n.check(err)
	n.img = img
	return d
}

// lose makes the log directory remember a metadata change that the cluster no longer has.
func (n *node) lose(records ...metadata.Record) {
	n.t.Helper()
	restored := n.img
	n.commit(1, records...)
	data, err := ownership.NewApplied(n.img, nil, defaults(), ownership.Rollback{}, new(suspension.Reports)).Encode()
	n.check(err)
	metatest.OverwriteFile(n.t, n.fs, n.dir+"/"+ownership.AppliedFile, data)
	n.img = restored
}

func (n *node) options() Options {
	return Options{
		FS: n.fs, Logs: n, Replicas: n, Quorum: n, Settings: n, Controller: n,
		Logger: slog.New(slog.NewTextHandler(&n.output, nil)), Started: &n.started,
	}
}

func (n *node) start() {
	n.Start(n.options())
	n.LogProblems()
	synctest.Wait()
}

func (n *node) stop() { n.check(n.started.Stop(context.Background())) }

// isStored reports whether the log directory describes the current metadata, once the writer is idle.
func (n *node) isStored() bool {
	synctest.Wait()
	a, err := readApplied(n.fs, n.dir)
	return err == nil && a.Position.Offset == n.img.Offset+1
}

func topicConfig(name, key, value string) metadata.Record {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: name, Name: key, Value: &value}
}

func producerIDs(next int64) metadata.Record {
	return &metadata.ProducerIdsRecord{BrokerID: 1, NextProducerID: next}
}

func (n *node) StoppedTopics() []string {
	if n.stopped.Load() {
		return []string{"topic-1"}
	}
	return nil
}
