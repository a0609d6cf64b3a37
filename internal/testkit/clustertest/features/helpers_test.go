package features

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// This file has the helpers of the tests that combine features. See internal/testkit/archtest/feature-pairs.md.

// Settings of the nodes.
const (
	allFeatures = harness.WithGrace + harness.WithHTTP + " share.coordinator.state.topic.num.partitions=1 log.cleaner.backoff.ms=1000 log.initial.task.delay.ms=0 "
	ownTier     = " rlmm.config.remote.log.metadata.topic.num.partitions=1 remote.log.manager.task.interval.ms=1000" +
		" gregor.tier.upload.lag.max.ms=1000 gregor.tier=file:///" // followed by a name
	oneVoter    = " " + harness.BothRoles + " controller.quorum.voters=1@n1:9093 " // instead of a standalone node
	quickRepair = " gregor.self.repair.enable=true gregor.self.repair.absence.ms=10000 "
)

// Configs of topics.
const (
	validationKey  = "confluent.value.schema.validation"
	deadLettersKey = "errors.deadletterqueue.group.enable"
)

var (
	compactedSoon = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=1000"}
	tieredSoon    = []string{"remote.storage.enable=true", "local.retention.bytes=0"}
)

// withFeatures runs a test on a site of n nodes, whose program includes the schema registry.
func withFeatures(t *testing.T, n int, settings string, test func(*harness.Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := new(harness.TestCluster)
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
			schemaregistry.Listen("")(&o)
			return gregor.Start(ctx, o)
		})
		s := c.StartSite(1, n, allFeatures+settings)
		time.Sleep(5 * time.Second)
		test(s)
	})
}

// secondSite starts a site of the single node 11.
func secondSite(s *harness.Site, settings string) *harness.Site {
	return s.StartSite(11, 1, allFeatures+settings)
}

// valueFor registers a schema for the values of a topic, and returns a value that names it.
func valueFor(s *harness.Site, name string, n int) string {
	s.Helper()
	id := (&harness.RegistryCluster{TestCluster: s.TestCluster}).Registry(s.Running()).Register(name+"-value", registrytest.Numbered(n))
	return string(schema.AppendID(nil, int32(id))) + strings.Repeat("v", n)
}

func tryWrite(s *harness.Site, name string, values ...string) error {
	client := s.Kafka()
	defer client.Close()
	return harness.WriteWith(s.Context(), client, name, values...)
}

// awaitCompacted waits until a topic has the given values. It writes the key z to roll the segments, and ignores its records.
func awaitCompacted(s *harness.Site, name, want string) {
	s.Helper()
	s.Poll(2*time.Second, 2*time.Minute, func() error {
		s.Write(name, "z=")
		got := slices.DeleteFunc(strings.Fields(s.Committed(name)), func(value string) bool { return value == "z=" })
		if strings.Join(got, " ") != want {
			return fmt.Errorf("%s has %q, want %q", name, got, want)
		}
		return nil
	})
}

// awaitOnlyRemote waits until the leader of a topic has none of its records on its disk.
func awaitOnlyRemote(s *harness.Site, name string) {
	s.Helper()
	leader := s.FirstPartition(s.Running(), name).Leader
	s.AwaitBody(int(leader), "/tier?topic="+name, fmt.Sprintf(`"localStart": %d,`, s.LogEnd(name, leader)))
}

// sendDeadLettersTo gives the share group "workers" a dead letter topic, which gets the keys and values too.
func sendDeadLettersTo(s *harness.Site, name string) {
	s.Helper()
	s.SetConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.topic.name", name)
	s.SetConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.copy.record.enable", "true")
}

func wantRejected(s *harness.Site, name string, count int) {
	s.Helper()
	s.Want("rejected records", len(s.WorkOn(name, "workers", records.Reject)), count)
}

func droppedLetters(s *harness.Site) float64 {
	return s.Metric(1, `gregor_share_dead_letters_dropped_total{group="workers"}`)
}

// restoreAs restores one topic of the newest backup into the site.
func restoreAs(s *harness.Site, r *archive.Repository, name, suffix string) (*admin.RestoredTopics, error) {
	s.Helper()
	snapshot, err := r.Choose(s.Context(), archive.Selection{Topics: func(found, _ string) bool { return found == name }})
	s.Must(err)
	return s.RestoreTopics(&harness.StoredTopics{Restore: admin.TopicRestore{Repository: r, Snapshot: snapshot, Suffix: suffix}})
}

func mustRestoreAs(s *harness.Site, r *archive.Repository, name, suffix string) *admin.RestoredTopics {
	s.Helper()
	result, err := restoreAs(s, r, name, suffix)
	s.Must(err)
	return result
}

// awaitReplicasOf waits until the first partition of a topic has the given replicas in any order, and all are in sync.
func awaitReplicasOf(s *harness.Site, name string, want ...int32) {
	s.Helper()
	s.Poll(time.Second, 5*time.Minute, func() error {
		p := s.FirstPartition(s.Running(), name)
		if !slices.Equal(slices.Sorted(slices.Values(p.Replicas)), want) || len(p.ISR) != len(want) {
			return fmt.Errorf("%s has the replicas %v and the ISR %v, want %v", name, p.Replicas, p.ISR, want)
		}
		return nil
	})
}

// registerKafkaBroker registers broker 7 as Apache Kafka would: with all of Kafka's features and none of gregor's. It stays fenced.
// Node 1 must be the active controller.
func registerKafkaBroker(s *harness.Site) int16 {
	req := &kmsg.BrokerRegistrationRequest{
		BrokerID: 7, ClusterID: s.Node(1).Broker().ClusterID(), IncarnationID: [16]byte{7}, LogDirs: [][16]byte{{7}}, PreviousBrokerEpoch: -1,
		Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "n7", Port: 9092}},
	}
	versions := harness.Request[*kmsg.ApiVersionsResponse](s.TestCluster, 1, 9092, 4, &kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"})
	for _, f := range versions.SupportedFeatures {
		if !strings.HasPrefix(f.Name, "gregor") {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.MinVersion, MaxSupportedVersion: f.MaxVersion})
		}
	}
	defer time.Sleep(time.Second)
	return harness.Request[*kmsg.BrokerRegistrationResponse](s.TestCluster, 1, 9093, 4, req).ErrorCode
}

// stateTopics hold the state of transactions, share groups and schemas.
var stateTopics = []string{topic.TransactionState, topic.ShareGroupState, topic.Schemas}
