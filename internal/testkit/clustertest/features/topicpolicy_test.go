package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func setPolicy(s *harness.Site, rules ...string) {
	for _, rule := range rules {
		key, value, _ := strings.Cut(rule, "=")
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.topic.policy."+key, value)
	}
}

// wantResult checks the code and the message of a change. An empty text means that it must succeed.
func wantResult(s *harness.Site, what string, code int16, message *string, text string) {
	s.Helper()
	if text == "" {
		s.WantCode(what, code, nil)
		return
	}
	s.WantCode(what, code, kerr.PolicyViolation)
	if message == nil || !strings.Contains(*message, text) {
		s.Errorf("%s: the message lacks %q", what, text)
	}
}

func autoCreate(s *harness.Site, via kmsg.Requestor, name string) bool {
	req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	for range 3 {
		_, err := req.RequestWith(s.Context(), via)
		s.Must(err)
		time.Sleep(time.Second)
	}
	return s.Topic(1, name).ErrorCode == 0
}

// Each request goes to each node, so that the active controller gets it directly and forwarded.
func TestTopicPolicyCoversEachRequest(t *testing.T) {
	withFeatures(t, 3, "", func(s *harness.Site) {
		s.Create("legacy", 6, "retention.ms=-1")
		setPolicy(s, "min.replication.factor=2", "min.insync.replicas=2", "max.partitions=4",
			"max.retention.ms=604800000", `name.pattern=shop\..*`)
		for _, node := range s.Nodes {
			name := fmt.Sprint("shop.", node)
			create := func(t kmsg.CreateTopicsRequestTopic, text string) {
				r := harness.Request[*kmsg.CreateTopicsResponse](s.TestCluster, node, 9092, 7, harness.CreateRequest(t)).Topics[0]
				wantResult(s, "CreateTopics", r.ErrorCode, r.ErrorMessage, text)
			}
			create(kmsg.CreateTopicsRequestTopic{Topic: "other", NumPartitions: -1, ReplicationFactor: -1}, "must match")
			create(kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 5, ReplicationFactor: -1}, "5 partitions")
			create(harness.Assigned(name, 1), "replication factor of 1")
			create(harness.Assigned(name, 1, 2), "1 in-sync replica")
			create(kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}, "")

			grow := func(name string, count int32, text string) {
				req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}, TimeoutMillis: 5000}
				r := harness.Request[*kmsg.CreatePartitionsResponse](s.TestCluster, node, 9092, 3, req).Topics[0]
				wantResult(s, "CreatePartitions", r.ErrorCode, r.ErrorMessage, text)
			}
			grow(name, 5, "at most 4")
			grow(name, 4, "")
			grow("legacy", 7, "at most 4")

			alter := func(name, key, value string) int16 {
				return s.AlterConfig(node, 9092, kmsg.ConfigResourceTypeTopic, name, key, value)
			}
			s.WantCode("a longer retention", alter(name, "retention.ms", "-1"), kerr.PolicyViolation)
			s.WantCode("fewer in-sync replicas", alter(name, "min.insync.replicas", "1"), kerr.PolicyViolation)
			s.WantCode("a shorter retention", alter(name, "retention.ms", "86400000"), nil)
			s.WantCode("another key of an old topic", alter("legacy", "max.message.bytes", fmt.Sprint(2000000+node)), nil)

			replace := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("-1")}},
			}}}
			r := harness.Request[*kmsg.AlterConfigsResponse](s.TestCluster, node, 9092, 2, replace).Resources[0]
			wantResult(s, "AlterConfigs", r.ErrorCode, r.ErrorMessage, "unlimited retention")

			s.Want("a move to one replica", s.Reassign(int32(node), name, []int32{1}), kerr.PolicyViolation)
			s.Want("a move that lowers the default min.insync.replicas", s.Reassign(int32(node), name, []int32{1, 2}), kerr.PolicyViolation)
			s.Want("a move", s.Reassign(int32(node), name, []int32{3, 1, 2}), nil)

			broker := s.Kafka().Broker(node)
			s.Want("an automatic creation with a wrong name", autoCreate(s, broker, fmt.Sprint("auto", node)), false)
			s.Want("an automatic creation", autoCreate(s, broker, fmt.Sprint("shop.auto", node)), true)
			s.Want("warnings", len(s.Logged(0, fmt.Sprintf("automatically\" topic=auto%d ", node))), 1)
		}
		s.Write("legacy", "a")
		s.CommitAt("g", "legacy", 1)
		s.Drop("legacy")
		s.Undelete("legacy", "")
	})
}

// The nodes are super users, so an automatic creation must be judged by its client.
func TestTopicPolicyExemptsOnlySuperUsers(t *testing.T) {
	const settings = enforcing + " allow.everyone.if.no.acl.found=true sasl.enabled.mechanisms=SCRAM-SHA-256" +
		" listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093,SASL_PLAINTEXT://n{id}:9094" +
		" listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT" + acceptOpen +
		" gregor.accept.open.controller=true"
	withFeatures(t, 3, settings, func(s *harness.Site) {
		s.Admin(func(a *kadm.Client) {
			user := kadm.UpsertSCRAM{User: "dev", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pencil"}
			altered, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{user})
			s.Must(err)
			s.Must(altered.Error())
		})
		setPolicy(s, `name.pattern=shop\..*`)
		super := s.Kafka()
		dev := s.Kafka(kgo.SeedBrokers("n1:9094"), kgo.SASL(scram.Auth{User: "dev", Pass: "pencil"}.AsSha256Mechanism()))
		for _, node := range s.Nodes {
			name := fmt.Sprint("t", node)
			s.Want("a developer's creation", harness.TryCreate(s.Context(), dev.Broker(node), harness.Assigned(name, 1)), kerr.PolicyViolation)
			s.Want("a super user's creation", harness.TryCreate(s.Context(), super.Broker(node), harness.Assigned(name, 1)), nil)
			s.Want("a developer's automatic creation", autoCreate(s, dev.Broker(node), "auto"+name), false)
			s.Want("a super user's automatic creation", autoCreate(s, super.Broker(node), "auto"+name), true)
		}
	})
}

func TestPolicyClassStopsTheStartup(t *testing.T) {
	withNodes(t, func(c *harness.TestCluster) {
		for _, key := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name"} {
			wantRejectedStartup(c, 1, harness.ThreeVoters+" "+key+"=a.B", "gregor.topic.policy.*")
		}
	})
}

func TestBackupHasTopicPolicy(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.topic.policy.max.partitions", "4")
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "max.connections", "500")
		r := s.NewRepository()
		m, err := r.Load(s.Context(), s.BackUp(r).ID)
		s.Must(err)
		s.Want("the policy in the backup", m.TopicPolicy, "map[gregor.topic.policy.max.partitions:4]")
	})
}
