package features

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// tracedElsewhere names the tests for the changes that need a cluster of their own.
var tracedElsewhere = map[string]string{
	"CreateDelegationToken": "TestTokenPermissions",
	"RenewDelegationToken":  "TestTokenPermissions",
	"ExpireDelegationToken": "TestTokenPermissions",
	"AddRaftVoter":          "TestOneNodeGrows",
	"RemoveRaftVoter":       "TestOneNodeGrows",
	"UnregisterController":  "TestOneNodeGrows",
	"HoldsTag":              "disks/holds_test.go",
	"TierRebuildTag":        "tiers/tierrebuild_test.go",
}

// changingRequests returns the rows of the API's tables that have a trace.
func changingRequests(s *harness.Site) (names []string) {
	row := regexp.MustCompile(`(?:key: kmsg|tag: extension)\.(\w+),.* trace: by`)
	for _, file := range []string{"apis.go", "calls.go"} {
		text, err := os.ReadFile("../../../api/" + file)
		s.Must(err)
		for _, m := range row.FindAllStringSubmatch(string(text), -1) {
			names = append(names, m[1])
		}
	}
	return names
}

func resetGroup(s *harness.Site, operator *admin.Client, group string, to admin.Position) {
	s.Helper()
	plan, err := operator.PlanReset(s.Context(), group, admin.ResetOptions{Topics: []string{"t"}, To: &to})
	s.Must(err)
	s.Must(operator.ResetOffsets(s.Context(), plan))
}

func TestEveryChangeLeavesTrace(t *testing.T) {
	withFeatures(t, 3, enforcing+" log.dirs=/data,/more "+harness.RegistryListener, func(s *harness.Site) {
		ctx, operator, a := s.Context(), s.Operator(2), kadm.NewClient(s.Kafka(kgo.ClientID("ops")))
		do := func(_ any, err error) { s.Helper(); s.Must(err) }
		untested, seen := changingRequests(s), 0
		s.Want("the tables have many changing requests", len(untested) > 30, true)
		// f checks the start of each line that the history has gained.
		f := func(request string, want ...string) {
			s.Helper()
			time.Sleep(time.Second)
			lines := s.History(3)
			if !slices.EqualFunc(lines[seen:], want, strings.HasPrefix) {
				s.Errorf("%s: got %q, want %q", request, lines[seen:], want)
			}
			seen = len(lines)
			untested = slices.DeleteFunc(untested, func(name string) bool { return name == request })
		}
		f("the startup")

		s.CreateTopic("t", 1, 2)
		do(a.ValidateCreateTopics(ctx, 1, 1, nil, "tried"))
		do(a.CreateTopic(ctx, 1, 3, map[string]*string{"cleanup.policy": new("compact")}, "keys"))
		f("CreateTopics", "topic created: topic t:  -> 1 partition, 2 replicas", "topic created: topic keys", "config changed: topic keys, cleanup.policy:  -> compact")
		s.Must(harness.WriteWith(ctx, s.Kafka(kgo.AllowAutoTopicCreation(), kgo.ClientID("app")), "auto", "a"))
		f("Metadata", "topic created: topic auto")
		harness.Request[*kmsg.CreateTopicsResponse](s.TestCluster, int(s.ActiveController(1)), 9093, 7, harness.CreateRequest(harness.Assigned("direct", 3)))
		f("CreateTopics", "topic created: topic direct")
		do(a.UpdatePartitions(ctx, 3, "auto"))
		f("CreatePartitions", "partitions added: topic auto: 1 -> 3")
		for range 2 {
			do(a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1000000000")}}, "auto"))
		}
		do(a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "some.plugin.password", Value: new("pencil")}}, 1))
		s.AlterConfig(1, 9092, kmsg.ConfigResourceTypeBrokerLogger, "1", "root", "ERROR")
		f("IncrementalAlterConfigs", "config changed: topic auto, retention.ms:  -> 1000000000",
			"config changed: broker 1, some.plugin.password:  -> [hidden]", "log level changed: node 1, logger root")
		do(a.AlterTopicConfigsState(ctx, nil, "auto"))
		f("AlterConfigs", "config changed: topic auto, retention.ms: 1000000000 -> ")
		s.Must(s.Reassign(1, "t", []int32{2, 1}))
		f("AlterPartitionAssignments", "replicas reassigned: topic t: 0:1,2 -> 0:2,1")
		s.Must(s.ElectPreferred(1, "t"))
		f("ElectLeaders", "leaders elected: topic t: 0:1 -> 0:2")
		move := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
			{Dir: "/more", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0, 7}}}},
		}}
		harness.Request[*kmsg.AlterReplicaLogDirsResponse](s.TestCluster, 1, 9092, 2, move)
		f("AlterReplicaLogDirs", "log directory chosen: topic t, partition 0, broker 1: /")

		s.Write("t", "a", "b", "c")
		s.Transact("committed", "auto", new(kgo.TryCommit), "a")
		id, epoch, err := s.Transact("hanging", "t", nil, "d").ProducerID(ctx)
		s.Must(err)
		f("Produce")
		harness.Request[*kmsg.WriteTxnMarkersResponse](s.TestCluster, 2, 9092, 1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: id, ProducerEpoch: epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
		}}})
		f("WriteTxnMarkers", "transaction aborted: topic t, partition 0")
		s.Must(s.DeleteBefore("t", 1))
		f("DeleteRecords", "records deleted: topic t, log start offsets: 0:0 -> 0:1")
		s.CommitAt("g", "t", 2)
		resetGroup(s, operator, "g", admin.End())
		f("OffsetCommit", "offsets reset: group g, topic t: 0:2 -> 0:5")
		do(operator.DeleteOffsets(ctx, "g", "t"))
		f("OffsetDelete", "offsets deleted: group g, topic t: 0:5 -> ")
		s.CommitAt("old", "t", 2)
		do(a.DeleteGroups(ctx, "old", "unknown"))
		f("DeleteGroups", "group deleted: group old, topic t: 0:2 -> ")
		s.ResetShares("workers", "t", 2)
		f("AlterShareGroupOffsets", "offsets reset: group workers, topic t: [unknown] -> 0:2")
		do(s.Kafka().Request(ctx, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}))
		f("DeleteShareGroupOffsets", "offsets deleted: group workers, topic t")
		s.Must(s.Kafka().ProduceSync(ctx, &kgo.Record{Topic: "keys", Key: []byte("pencil")}).FirstErr())
		do(operator.EraseFromReplicas(ctx, "keys", []byte("pencil"), map[int32]int64{0: 0}))
		f("EraseKeyTag", slices.Repeat([]string{"key erased: topic keys, partition 0"}, 3)...)

		s.ChangeACLs(true, "Allow alice Read Topic t", "Allow alice Read Topic t")
		f("CreateACLs", "ACL created: user alice, topic t:  -> Allow Read")
		s.ChangeACLs(false, "Allow alice Read Topic t")
		f("DeleteACLs", "ACL deleted: user alice, topic t: Allow Read -> ")
		for range 2 {
			do(a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pencil"}}))
		}
		f("AlterUserSCRAMCredentials", "password added: user alice, SCRAM-SHA-256", "password changed: user alice")
		do(operator.DisconnectUser(ctx, "alice"))
		f("DisconnectTag", slices.Repeat([]string{"user disconnected: user alice, 0 connections"}, 3)...)
		do(a.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
		}}))
		f("AlterClientQuotas", "quota changed: user alice, producer_byte_rate:  -> 1000000")
		valueFor(s, "t", 1)
		f("RegistryTag", "schema registered: subject t-value")
		s.DisableELR()
		f("UpdateFeatures", "feature changed: eligible.leader.replicas.version: 1 -> 0")
		s.Drop("auto")
		f("DeleteTopics", "topic deleted: topic auto: 3 partitions, 3 replicas -> ")
		s.Undelete("auto", "back")
		f("UndeleteTag", "topic undeleted: topic back", "topic undeleted under another name: topic auto")
		source := secondSite(s, "")
		source.Create("copied", 1)
		s.MirrorFrom(source, func(d *mirroring.Definition) { d.AllowWiderAccess = true })
		f("MirrorTag", "mirror command executed: mirror ")
		s.Mirror(mirroring.Pause)
		s.Mirror(mirroring.Pause) // two requests that look alike, as two changes of a definition do
		f("MirrorTag", "mirror command executed: mirror ", "mirror command executed: mirror ")
		s.Stop(1)
		time.Sleep(20 * time.Second)
		harness.Request[*kmsg.UnregisterBrokerResponse](s.TestCluster, 2, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 1})
		f("UnregisterBroker", "broker unregistered: broker 1")

		s.Want("requests without a test", slices.DeleteFunc(untested, func(name string) bool { return tracedElsewhere[name] != "" }), "[]")
		h, err := operator.History(ctx, "", "", "")
		s.Must(err)
		s.Want("the history has a secret", strings.Contains(fmt.Sprint(h), "pencil"), false)
		for _, e := range h.Changes {
			if e.Name() != "ANONYMOUS" || e.Host() == "" || e.Time.Before(h.Since) {
				s.Errorf("got %+v", e)
			}
		}
	})
}

// A consumer that assigns its own partitions sends the same request as an admin client.
func TestHistoryTellsResetsFromProgress(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a", "b", "c")
		resets := func(group string) []string {
			h, err := s.Operator(1).History(s.Context(), "", group, "")
			s.Must(err)
			return harness.HistoryLines(h)
		}
		for _, offset := range []int64{1, 2, 3, 3, 1, 2} {
			s.CommitAt("assigned", "t", offset)
		}
		s.Want("of a group without members", resets("assigned"), "[offsets reset: group assigned, topic t: 0:3 -> 0:1]")

		member := s.Kafka(kgo.ConsumerGroup("joined"), kgo.ConsumeTopics("t"))
		s.Must(member.PollFetches(s.Context()).Err())
		s.Must(member.CommitUncommittedOffsets(s.Context()))
		member.Close()
		s.Want("of a member", resets("joined"), "[]")
		for offset := range int64(50) {
			s.CommitAt("joined", "t", 10+offset)
		}
		s.CommitAt("joined", "t", 0)
		resetGroup(s, s.Operator(1), "joined", admin.End())
		const reset = "offsets reset: group joined, topic t: "
		s.Want("of a consumer that takes over, and of operators", resets("joined"), []string{reset + "0:3 -> 0:10", reset + "0:59 -> 0:0", reset + "0:0 -> 0:3"})
		for offset := range int64(10) {
			time.Sleep(2 * time.Minute)
			s.CommitAt("joined", "t", 100+offset)
		}
		s.Want("of a consumer that commits rarely", len(resets("joined")), 3+4)
		for offset := range int64(100) {
			s.CommitAt("shared", "t", offset%2)
		}
		s.Want("of consumers that overwrite each other", len(resets("shared")), 20)
		time.Sleep(time.Hour)
		s.CommitAt("shared", "t", 0)
		s.Want("an hour later", len(resets("shared")), 21)

		s.CreateForShares("jobs", 1)
		s.Write("jobs", "a")
		s.WorkOn("jobs", "workers", records.Accept)
		s.Want("of a share group's work", strings.Contains(fmt.Sprint(resets("workers")), "offsets"), false)
	})
}

func TestHistoryOutlivesNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		s := c.StartSite(1, 3, "metadata.log.max.record.bytes.between.snapshots=1000")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.CommitAt("g", "t", 2)
		for i := range 20 {
			s.SetTopicConfig("t", "retention.ms", fmt.Sprint(1<<30+i))
		}
		s.Stop(int(s.ActiveController(1)))
		s.CommitAt("g", "t", 1) // during the election
		time.Sleep(15 * time.Second)
		want := s.History(s.Running())
		s.Want("the last change", want[len(want)-1], "offsets reset: group g, topic t: 0:2 -> 0:1")
		s.Want("changes", len(want), 22)
		s.RestartWith("")
		s.StartWith(harness.ThreeVoters+" process.roles=broker listeners=PLAINTEXT://n4:9092", 4)
		for node := 1; node <= 4; node++ {
			s.Want(fmt.Sprint("the history of broker ", node), s.History(node), want)
		}
		s.Stop(1, 2)
		time.Sleep(15 * time.Second)
		h, err := s.Operator(3).History(s.Context(), "", "", "")
		s.Must(err)
		s.Want("the history without a quorum", harness.HistoryLines(h), want)
		s.WantOne(h.Warnings, "the latest changes may be missing")
	})
}

func TestHistoryAndPermissions(t *testing.T) {
	withFeatures(t, 1, withLogins+enforcing, func(s *harness.Site) {
		s.Create("orders", 1, "retention.ms=1000000000")
		s.Create("salaries", 1)
		s.Admin(func(a *kadm.Client) {
			_, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: "viewer", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pencil"}})
			s.Must(err)
		})
		viewer, err := admin.Connect(s.Context(), admin.Brokers{
			Addresses: []string{"n1:9094"}, Dial: s.Dial, Properties: admin.Properties{admin.UserKey: "viewer", admin.PasswordKey: "pencil"},
		})
		s.Must(err)
		defer viewer.Close()
		_, err = viewer.History(s.Context(), "", "", "")
		s.Want("a history without rights", err, kerr.ClusterAuthorizationFailed)
		f := func(acl, want string) {
			s.Helper()
			s.ChangeACLs(true, "Allow viewer "+acl)
			h, err := viewer.History(s.Context(), "", "", "")
			s.Must(err)
			var actions []string
			for _, e := range h.Changes {
				actions = append(actions, e.Action)
			}
			s.Want("with "+acl, strings.Join(slices.Compact(actions), ", "), want)
			s.WantOne(h.Warnings, "are left out")
		}
		f("Describe Cluster kafka-cluster", "")
		f("Describe Topic orders", "topic created, ACL created")
		f("DescribeConfigs Topic orders", "topic created, config changed, ACL created")
		f("DescribeConfigs Cluster kafka-cluster", "topic created, config changed, password added, ACL created")
	})
}
