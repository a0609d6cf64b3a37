package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/objectstore"
	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A storedTopics is a backup that a test has put together from the batches of a site.
type storedTopics struct {
	store   *storetest.Store
	restore admin.TopicRestore
}

// storeTopics makes a backup of partition 0 of some topics. Group g is at offset 2 in each.
func (s *site) storeTopics(adjust func(*archive.Manifest), names ...string) *storedTopics {
	b := &storedTopics{store: storetest.New()}
	r, err := archive.Open(archive.Options{URL: "s3://bucket/p", Store: b.store})
	s.Must(err)
	m, logs := &archive.Manifest{ClusterID: "source", Time: time.Now(), Groups: []archive.Group{{ID: "g"}}}, map[string][]byte{}
	for _, name := range names {
		start, batches, _ := s.fetch(topic.Partition{Topic: name}, 0)
		logs[name] = slices.Concat(batches...)
		configs := map[string]string{"retention.ms": "86400000", "max.message.bytes": "2000000", "unclean.leader.election.enable": "true"}
		m.Topics = append(m.Topics, &archive.Topic{Name: name, Configs: configs, Partitions: []*archive.Partition{{Replicas: []int32{11}, Start: start}}})
		m.Groups[0].Offsets = append(m.Groups[0].Offsets, archive.Offset{Topic: name, Offset: 2})
	}
	if adjust != nil {
		adjust(m)
	}
	s.Must(r.Write(s.Context(), m, func(name string, _ int32) []byte { return logs[name] }))
	b.restore.Repository = r
	b.restore.Snapshot, err = r.Choose(s.Context(), archive.Selection{})
	s.Must(err)
	return b
}

func (s *site) restoreTopics(b *storedTopics) (*admin.RestoredTopics, error) {
	client := s.operator(s.running())
	defer client.Close()
	return client.RestoreTopics(s.Context(), b.restore, true)
}

func (s *site) wantRestoreError(b *storedTopics, text string) {
	s.Helper()
	_, err := s.restoreTopics(b)
	s.wantOne([]string{fmt.Sprint(err)}, text)
}

func (s *site) mirrorNames() (names []string) {
	for _, m := range s.tryMirror(mirroring.Request{Action: mirroring.List}).Mirrors {
		names = append(names, m.Name)
	}
	return names
}

func TestRestoreBesideLiveTopics(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		copied, local := source.kafka(), target.kafka()
		source.Must(copied.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: []byte("deleted")}, &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
		source.transact("x", "t", new(kgo.TryAbort), "aborted")
		source.transact("x", "t", new(kgo.TryCommit), "b")
		source.transact("x", "t", nil, "open")
		source.Must(source.deleteBefore("t", 1))
		target.create("t", 1)
		target.Must(writeWith(target.Context(), local, "t", "live"))
		target.storeOffset("g", "t", 0, 1)
		b := source.storeTopics(nil, "t")

		target.wantRestoreError(b, "it already exists")
		target.want("mirrors", target.mirrorNames(), "[]")
		b.restore.Suffix = ".old"
		result, err := target.restoreTopics(b)
		target.Must(err)
		target.want("groups", result.Groups, "[g]")
		target.Must(writeWith(target.Context(), local, "t.old", "new")) // it has the producer ID of the first record
		for _, node := range target.nodes {
			target.leadWith("t.old", int32(node))
			target.want("restored records", target.committed("t.old"), "a b new")
		}
		theirStart, theirs, _ := source.fetch(topic.Partition{Topic: "t"}, 0)
		ourStart, ours, _ := target.fetch(topic.Partition{Topic: "t.old"}, 0)
		target.want("log start", ourStart, theirStart)
		target.want("equal batches", slices.EqualFunc(ours[:len(theirs)], theirs, slices.Equal[record.Batch]), true)
		target.want("live records", target.committed("t"), "live")
		target.want("config", target.topicConfig("t.old", "unclean.leader.election.enable"), "true")
		var offsets []string
		for _, o := range target.storedOffsets("g") {
			offsets = append(offsets, fmt.Sprint(o.Topic, "=", o.At))
		}
		target.want("offsets", slices.Sorted(slices.Values(offsets)), "[t.old=2 t=1]")
		target.want("mirrors", target.mirrorNames(), "[]")
		target.wantHealth(1, true, "")
		target.wantRestoreError(b, "it already exists")
	})
}

// One partition is empty, and compaction has removed the last offsets of the other.
func TestRestoreReusesNoOffset(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("empty", 1)
		source.create("gap", 1)
		source.write("gap", "a")
		b := source.storeTopics(func(m *archive.Manifest) {
			m.Topics[0].Partitions[0].Start, m.Topics[1].Partitions[0].End = 1<<40, 10
		}, "empty", "gap")
		_, err := target.restoreTopics(b)
		target.Must(err)
		for name, want := range map[string]int64{"empty": 1 << 40, "gap": 10} {
			r, err := target.kafka().ProduceSync(target.Context(), &kgo.Record{Topic: name, Value: []byte("new")}).First()
			target.Must(err)
			target.want("the next offset of "+name, r.Offset, want)
		}
		target.want("records", target.committed("gap"), "a new")
	})
}

func TestRestoreIntoClusterNeedsConsentToExpiry(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		b := source.storeTopics(func(m *archive.Manifest) { m.Topics[0].Configs["retention.ms"] = "1000" }, "t")
		target.wantRestoreError(b, "--keep-all")
		b.restore.Consent.KeepAll = true
		_, err := target.restoreTopics(b)
		target.Must(err)
		time.Sleep(time.Minute)
		target.want("records", target.committed("t"), "a")
	})
}

// hideObjects removes the data objects of a topic from the store.
func (b *storedTopics) hideObjects(s *site, name string) (putBack func()) {
	key := "p/" + b.restore.Snapshot.Partition(name, 0).Objects[0].Key
	data, err := readObject(s.Context(), b.store, key)
	s.Must(errors.Join(err, b.store.Delete(s.Context(), key)))
	return func() { s.Must(b.store.Put(s.Context(), key, strings.NewReader(data), int64(len(data)))) }
}

func readObject(ctx context.Context, store objectstore.Store, key string) (string, error) {
	r, err := store.Get(ctx, key, 0, -1)
	if err != nil {
		return "", err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return string(data), err
}

func TestInterruptedRestoreIntoCluster(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		var large []string
		for i := range 5 {
			large = append(large, fmt.Sprint(i, strings.Repeat("x", 400_000)))
		}
		source.create("t", 1)
		source.create("u", 1)
		source.Must(writeWith(source.Context(), source.kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "t", large...))
		source.write("u", "a")
		b := source.storeTopics(nil, "t", "u")
		putBack := b.hideObjects(target, "u")
		target.wantRestoreError(b, "data/u.topic/0/")
		target.wantProblem("incomplete and read-only")
		target.want("a write", errors.Is(writeWith(target.Context(), target.kafka(), "u", "early"), kerr.PolicyViolation), true)
		promote := mirroring.Request{Action: mirroring.Promote, Name: target.mirrorNames()[0], Execute: true}
		target.wantOne([]string{target.tryMirror(promote).Error}, "run it again")
		b.restore.Consent.KeepAll = true
		target.wantRestoreError(b, "belongs to mirror "+promote.Name)
		b.restore.Consent.KeepAll = false

		putBack()
		target.Stop(target.nodes...)
		target.Start(target.nodes...)
		target.leadWith("u", 2)
		target.Node(2).Kill()
		result, err := target.restoreTopics(b)
		target.Must(err)
		target.want("resumed", result.Topics[0].Resumed, true)
		target.Start(2)
		target.want("records", target.committed("u"), "a")
		target.want("equal records", target.committed("t") == strings.Join(large, " "), true)
	})
}

func TestRestoreNoticesEarlyFailover(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		b := source.storeTopics(nil, "t")
		putBack := b.hideObjects(target, "t")
		target.wantRestoreError(b, "the restore is not complete")
		target.want("failover", target.tryMirror(mirroring.Request{Action: mirroring.Failover, Name: target.mirrorNames()[0], Execute: true}).Error, "")
		target.write("t", "b", "c")
		putBack()
		target.wantRestoreError(b, "made writable too early")
	})
}

func TestRestoreReportsMarkersAndProducers(t *testing.T) {
	withSites(t, 1, 1, func(_, s *site) {
		s.create("t", 1)
		s.Must(writeWith(s.Context(), s.kafka(), "t", "a"))
		b := s.storeTopics(nil, "t")
		s.admin(func(a *kadm.Client) {
			_, err := a.DeleteTopic(s.Context(), "t")
			s.Must(err)
		})
		for _, b.restore.Suffix = range []string{"", ".r"} {
			result, err := s.restoreTopics(b)
			s.Must(err)
			s.want("offsets and markers", []int64{result.Topics[0].Offsets, result.Topics[0].Markers}, "[1 2]")
			s.want("advice to restart producers", strings.Contains(fmt.Sprint(result.Warnings), "OUT_OF_ORDER_SEQUENCE_NUMBER"), b.restore.Suffix == "")
			r, err := s.kafka().ProduceSync(s.Context(), &kgo.Record{Topic: "t" + b.restore.Suffix}).First()
			s.Must(err)
			s.want("the next offset", r.Offset, 3)
		}
	})
}

func TestRestoreChecksPermissionsFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 1, withACLs+" allow.everyone.if.no.acl.found=true")
		s.create("t", 1)
		s.write("t", "a")
		b := s.storeTopics(nil, "t")
		b.restore.Suffix = ".r"
		for problem, others := range map[string]*kadm.ACLBuilder{
			`Describe on topic "t.r"`: kadm.NewACLs().Topics("t.r"), `Read on group "g"`: kadm.NewACLs().Groups("g"),
		} {
			others.Allow("User:other").AllowHosts("*").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
			s.admin(func(a *kadm.Client) {
				_, err := a.CreateACLs(t.Context(), others)
				s.Must(err)
				time.Sleep(time.Second)
				_, err = s.operator(1).RestoreTopics(t.Context(), b.restore, false)
				s.wantOne([]string{fmt.Sprint(err)}, problem)
				s.wantRestoreError(b, problem)
				s.want("mirrors", s.mirrorNames(), "[]")
				_, err = a.DeleteACLs(t.Context(), others)
				s.Must(err)
				time.Sleep(time.Second)
			})
		}
		result, err := s.restoreTopics(b)
		s.Must(err)
		s.want("groups", result.Groups, "[g]")
	})
}

func TestBackupOfIncompleteRestoreIsPartial(t *testing.T) {
	withSites(t, 1, 1, func(from, target *site) {
		from.create("t", 1)
		from.write("t", "a")
		b := from.storeTopics(nil, "t")
		putBack := b.hideObjects(target, "t")
		target.wantRestoreError(b, "the restore is not complete")
		repository, err := archive.Open(archive.Options{URL: "s3://bucket/q", Store: storetest.New()})
		target.Must(err)
		backUp := func() *create.Result {
			c := source.New(source.Options{Bootstrap: []string{cluster.Addr(1)}, Dial: target.Dial})
			defer c.Close()
			result, err := create.Run(target.Context(), create.Options{Cluster: c, Repository: repository})
			target.Must(err)
			return result
		}
		target.wantOne([]string{fmt.Sprint(backUp().Unread)}, "some records of topic t: its restore from backup")
		putBack()
		_, err = target.restoreTopics(b)
		target.Must(err)
		target.want("state", backUp().State, archive.Complete)
	})
}

func TestOnlyRestoresTakeRecordsFromClients(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, nil)
		target.mirror(mirroring.Pause)
		resp := target.tryMirror(mirroring.Request{Action: mirroring.Append, Batches: &mirroring.Batches{Topic: "t", LogStart: 5}})
		target.wantOne([]string{resp.Error}, "takes no records from clients")
	})
}
