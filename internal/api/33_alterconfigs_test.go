package api

import (
	"maps"
	"math"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/overlong"
	"github.com/gregor-kafka/gregor/vfs"
)

// alter sends an IncrementalAlterConfigs request for one resource. Each change consists of a key, an operation and a
// value.
func alter(t *testing.T, s *Server, kind int8, name string, want int16, changes ...string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceType(kind), name
	for i := 0; i < len(changes); i += 3 {
		op, err := strconv.Atoi(changes[i+1])
		if err != nil {
			t.Fatal(err)
		}
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Op, c.Value = changes[i], kmsg.IncrementalAlterConfigOp(op), &changes[i+2]
		resource.Configs = append(resource.Configs, c)
	}
	req.Resources = append(req.Resources, resource)
	got := roundTrip[kmsg.IncrementalAlterConfigsResponse](t, s, 1, req).Resources[0]
	if got.ErrorCode != want || (got.ErrorMessage == nil) != (want == 0) {
		t.Errorf("alter %d %q %v: error %d %s, want %d", kind, name, changes, got.ErrorCode, textOf(got.ErrorMessage), want)
	}
}

func topicConfigs(t *testing.T, s *Server, name string, want map[string]string) {
	t.Helper()
	got := maps.Clone(s.Metadata().TopicConfigs(name))
	if got == nil {
		got = map[string]string{}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

func TestIncrementalAlterConfigs(t *testing.T) {
	s := cluster(t)
	createTopic(t, s, newTestTopic("t", 1, "retention.ms", "1000"), 0)
	const kind = metadata.ResourceTopic
	alter(t, s, kind, "t", 0, "segment.ms", "0", "5000", "retention.ms", "1", "")
	topicConfigs(t, s, "t", map[string]string{"segment.ms": "5000"})
	alter(t, s, kind, "t", 0, "cleanup.policy", "2", "compact")
	topicConfigs(t, s, "t", map[string]string{"segment.ms": "5000", "cleanup.policy": "delete,compact"})
	alter(t, s, kind, "t", 0, "cleanup.policy", "2", "compact")
	alter(t, s, kind, "t", 0, "cleanup.policy", "3", "delete")
	topicConfigs(t, s, "t", map[string]string{"segment.ms": "5000", "cleanup.policy": "compact"})

	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "segment.ms", "0", "0")     // KAFKA-6637
	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "retention.ms", "0", "abc") // KAFKA-7781
	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "retention.ms", "0", "-2")  // KAFKA-7781
	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "no.such.key", "0", "1")
	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "segment.ms", "2", "7")
	alter(t, s, kind, "t", kerr.InvalidRequest.Code, "segment.ms", "9", "7")
	alter(t, s, kind, "t", kerr.InvalidRequest.Code, "segment.ms", "0", "7", "segment.ms", "1", "")
	alter(t, s, kind, "t", kerr.InvalidConfig.Code, "retention.bytes", "0", "10", "segment.ms", "0", "0")
	alter(t, s, kind, "nosuch", kerr.UnknownTopicOrPartition.Code, "segment.ms", "0", "7")
	alter(t, s, kind, "a/b", kerr.InvalidTopicException.Code, "segment.ms", "0", "7")
	alter(t, s, kind, "", kerr.InvalidRequest.Code, "segment.ms", "0", "7")
	alter(t, s, 3, "t", kerr.InvalidRequest.Code, "segment.ms", "0", "7")
	alter(t, s, kind, "t", 0, "retention.bytes", "0", "10") // KAFKA-4092: below segment.bytes
	topicConfigs(t, s, "t", map[string]string{"segment.ms": "5000", "cleanup.policy": "compact", "retention.bytes": "10"})
}

// Only a deletion may have a null value, also on a controller's listener, where no broker has checked the request.
func TestKAFKA21785(t *testing.T) {
	s := cluster(t)
	createTopic(t, s, newTestTopic("t", 1, "cleanup.policy", "compact"), 0)
	for _, server := range []*Server{s, NewForControllers(s.Deps)} {
		for _, op := range []kmsg.IncrementalAlterConfigOp{0, 2, 3, 9} {
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Op: op}},
			}}}
			got := roundTrip[kmsg.IncrementalAlterConfigsResponse](t, server, 1, req).Resources[0]
			if got.ErrorCode != kerr.InvalidRequest.Code {
				t.Errorf("operation %d: got error %d, want INVALID_REQUEST", op, got.ErrorCode)
			}
		}
	}
	topicConfigs(t, s, "t", map[string]string{"cleanup.policy": "compact"})
}

func TestAlterBrokerConfigs(t *testing.T) {
	s := cluster(t)
	const kind = metadata.ResourceBroker
	alter(t, s, kind, "", 0, "log.retention.ms", "0", "7000")
	alter(t, s, kind, "1", 0, "log.retention.ms", "0", "8000")
	if c := describeOne(t, s, kind, "1", "log.retention.ms").Configs[0]; *c.Value != "8000" || c.Source != kmsg.ConfigSourceDynamicBrokerConfig {
		t.Errorf("log.retention.ms: got %+v, want 8000 of the broker", c)
	}
	if c := describeOne(t, s, kind, "", "log.retention.ms").Configs[0]; *c.Value != "7000" || c.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
		t.Errorf("log.retention.ms: got %+v, want 7000 of the cluster", c)
	}
	alter(t, s, kind, "1", kerr.InvalidRequest.Code, "log.retention.ms", "0", "abc")
	alter(t, s, kind, "1", kerr.InvalidRequest.Code, "num.partitions", "0", "3")
	alter(t, s, kind, "", kerr.InvalidRequest.Code, "listeners", "0", "PLAINTEXT://:9092")
	alter(t, s, kind, "2", kerr.InvalidRequest.Code, "log.retention.ms", "0", "1")
}

func TestAlterLoggersRejections(t *testing.T) {
	s, kind := cluster(t), metadata.ResourceBrokerLogger
	alter(t, s, kind, "1", 0, "root", "0", "DEBUG")
	alter(t, s, kind, "2", kerr.InvalidRequest.Code, "root", "0", "DEBUG")
	alter(t, s, kind, "1", kerr.InvalidConfig.Code, "root", "0", "debug")
	alter(t, s, kind, "1", kerr.InvalidConfig.Code, "nothing", "0", "DEBUG")
	alter(t, s, kind, "1", kerr.InvalidRequest.Code, "root", "1", "")
	alter(t, s, kind, "1", kerr.InvalidRequest.Code, "root", "2", "DEBUG")
	alter(t, s, kind, "1", kerr.InvalidRequest.Code, "root", "0", "DEBUG", "root", "0", "INFO")
}

func TestAlterConfigsReplaces(t *testing.T) {
	s := cluster(t)
	createTopic(t, s, newTestTopic("t", 1, "retention.ms", "1000", "segment.ms", "5000"), 0)
	f := func(validateOnly bool, want int16, pairs ...string) {
		t.Helper()
		req := kmsg.NewPtrAlterConfigsRequest()
		req.ValidateOnly = validateOnly
		resource := kmsg.NewAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceType(metadata.ResourceTopic), "t"
		for i := 0; i < len(pairs); i += 2 {
			resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: pairs[i], Value: &pairs[i+1]})
		}
		req.Resources = append(req.Resources, resource)
		if got := roundTrip[kmsg.AlterConfigsResponse](t, s, 2, req).Resources[0]; got.ErrorCode != want {
			t.Errorf("%v: error %d %s, want %d", pairs, got.ErrorCode, textOf(got.ErrorMessage), want)
		}
	}
	before := map[string]string{"retention.ms": "1000", "segment.ms": "5000"}
	f(true, 0, "segment.ms", "6000")
	f(false, kerr.InvalidConfig.Code, "segment.ms", "0")
	f(false, kerr.InvalidRequest.Code, "segment.ms", "1", "segment.ms", "2")
	topicConfigs(t, s, "t", before)
	f(false, 0, "segment.ms", "6000")
	topicConfigs(t, s, "t", map[string]string{"segment.ms": "6000"})
	f(false, 0)
	topicConfigs(t, s, "t", map[string]string{})
}

// All configs that DescribeConfigs returns are accepted by AlterConfigs.
func TestDescribeAlterRoundTrip(t *testing.T) {
	s := cluster(t, "log.retention.hours=5")
	createTopic(t, s, newTestTopic("t", 1), 0)
	req := kmsg.NewPtrAlterConfigsRequest()
	resource := kmsg.NewAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceType(metadata.ResourceTopic), "t"
	for _, c := range describeOne(t, s, metadata.ResourceTopic, "t").Configs {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value})
	}
	req.Resources = append(req.Resources, resource)
	if got := roundTrip[kmsg.AlterConfigsResponse](t, s, 2, req).Resources[0]; got.ErrorCode != 0 {
		t.Errorf("error %d %s", got.ErrorCode, textOf(got.ErrorMessage))
	}
}

// An invalid broker config gets INVALID_REQUEST, but one that only the feature levels forbid gets INVALID_CONFIG.
func TestConfigsThatFeaturesForbid(t *testing.T) {
	n := StartBroker(t, vfs.NewMem(), "log.dirs=/data")
	n.Commit(&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.Level4_3IV0 - 1},
		&metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1})
	f := func(want *kerr.Error, changes ...string) {
		t.Helper()
		alter(t, n.API, metadata.ResourceBroker, n.API.ownResource().Name, want.Code, changes...)
	}
	for _, op := range []string{"0", "1", "2", "3"} {
		f(kerr.InvalidConfig, "cordoned.log.dirs", op, "*")
	}
	f(kerr.InvalidConfig, "cordoned.log.dirs", "0", "")
	f(kerr.InvalidRequest, "cordoned.log.dirs", "0", "/nowhere")
	f(kerr.InvalidConfig, "min.insync.replicas", "0", "1")
	f(kerr.InvalidRequest, "min.insync.replicas", "0", "x")
}

func TestConfigValueFitsInString(t *testing.T) {
	const key, kind = "leader.replication.throttled.replicas", metadata.ResourceTopic
	n := StartBroker(t, vfs.NewMem(), "log.dirs=/data")
	longest := "10:1000"
	for i := 10000; len(longest) < math.MaxInt16; i++ {
		longest += "," + strconv.Itoa(i) + ":1"
	}
	create := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{newTestTopic("t", 1, key, overlong.Placeholder)}}
	if got := roundTrip[kmsg.CreateTopicsResponse](t, n.API, 7, overlong.Request(create, longest+"0")).Topics[0]; got.ErrorCode != kerr.InvalidConfig.Code {
		t.Errorf("a value of %d bytes: got error %d, want INVALID_CONFIG", len(longest)+1, got.ErrorCode)
	}
	createTopic(t, n.API, newTestTopic("t", 1, key, longest), 0)
	alter(t, n.API, kind, "t", kerr.InvalidConfig.Code, key, "2", "0:2")
	n.Commit(&metadata.ConfigRecord{ResourceType: kind, ResourceName: "t", Name: key, Value: new(longest + ",0:2,0:3")}) // by an earlier release
	alter(t, n.API, kind, "t", 0, "segment.ms", "0", "5000")
	alter(t, n.API, kind, "t", 0, key, "3", "0:3")
	describe := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{key, "segment.ms"}},
	}}
	got := roundTrip[kmsg.DescribeConfigsResponse](t, n.API, 4, describe).Resources[0].Configs
	if len(got) != 2 || got[0].Value != nil || !got[0].IsSensitive || textOf(got[1].Value) != "5000" {
		t.Errorf("got %+v, want a hidden list and segment.ms", got)
	}
}

func TestListOperationOnOtherBrokerConfig(t *testing.T) {
	n := StartBroker(t, vfs.NewMem(), "log.dirs=/data")
	for _, key := range []string{"log.retention.ms", "no.such"} {
		for _, op := range []string{"2", "3"} {
			alter(t, n.API, metadata.ResourceBroker, n.API.ownResource().Name, kerr.InvalidConfig.Code, key, op, "1")
		}
	}
}
