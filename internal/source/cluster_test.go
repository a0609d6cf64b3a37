package source

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func mustMetadata(t *testing.T, c *Cluster, names []string) *Metadata {
	t.Helper()
	md, err := c.Metadata(t.Context(), names)
	if err != nil {
		t.Fatal(err)
	}
	return md
}

// withTopics adds topics to Metadata. The partitions of "shared" are led by broker 1, broker 2 and no broker.
func withTopics(_ kmsg.Request, resp kmsg.Response) wire.Message {
	if r, ok := resp.(*kmsg.MetadataResponse); ok {
		type partitions = []kmsg.MetadataResponseTopicPartition
		r.Topics = []kmsg.MetadataResponseTopic{
			{Topic: new("shared"), TopicID: sharedID, Partitions: partitions{{Partition: 2, Leader: -1}, {Leader: 1, LeaderEpoch: 4}, {Partition: 1, Leader: 2}}},
			{Topic: new("small"), Partitions: partitions{{Leader: 1}, {Partition: 1, Leader: 2}}},
			{Topic: new("gone"), ErrorCode: kerr.UnknownTopicOrPartition.Code},
			{Topic: new("secret"), ErrorCode: kerr.TopicAuthorizationFailed.Code},
			{Topic: new("sparse"), Partitions: partitions{{Partition: 1 << 30}}},
		}
	}
	return resp
}

func TestMetadata(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.handle = withTopics
		md := mustMetadata(t, m.connect(m.options(nil)), []string{"shared", "gone", "secret", "sparse", "omitted"})
		want := &Topic{Name: "shared", ID: sharedID, Partitions: []Partition{{1, 4}, {2, 0}, {-1, 0}}}
		if diff := cmp.Diff(want, md.Topics["shared"]); diff != "" || md.ClusterID != "source" || md.Brokers[2] != "b2:9092" || len(md.Topics) != 5 {
			t.Errorf("got %+v: %s", md, diff)
		}
		for name, want := range map[string]error{"gone": ErrUnknownTopic, "secret": ErrDenied, "sparse": rpc.ErrMalformed, "omitted": rpc.ErrMalformed} {
			if got := md.Topics[name].Err; !errors.Is(got, want) {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	})
}

func TestNoRequestChangesTheSource(t *testing.T) {
	for _, version := range []int16{0, 3, 4, 12} {
		bubble.Test(t, func(t *testing.T) {
			m := newMockSource(t, 1)
			m.versions[kmsg.Metadata] = version
			c := m.connect(m.options(nil))
			mustMetadata(t, c, []string{"absent"})
			if req := sent[*kmsg.MetadataRequest](m)[0]; len(req.Topics) > 0 && (version < 4 || req.AllowAutoTopicCreation) {
				t.Errorf("version %d can create the topic", version)
			}
			for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Metadata, kmsg.OffsetCommit, kmsg.DeleteRecords, kmsg.JoinGroup} {
				if _, err := c.Request(t.Context(), 1, key.Request(), 3); err == nil {
					t.Errorf("%s was sent", key.Name())
				}
			}
			if _, err := c.Mirrors(t.Context(), mirroring.Request{Action: mirroring.Delete}); err == nil {
				t.Error("a command that deletes a mirror was sent")
			}
		})
	}
}

func TestHangingBrokerCostsTimeOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 3)
		c := m.connect(m.options(nil))
		mustMetadata(t, c, nil)
		m.network.Link("mirror", "b1").Cut()
		var waited time.Duration
		for range 100 {
			began := time.Now()
			mustMetadata(t, c, nil)
			if _, err := c.Configs(t.Context(), []string{"shared"}); err != nil {
				t.Fatal(err)
			}
			waited += time.Since(began)
			time.Sleep(time.Second)
		}
		if waited != hedgeDelay {
			t.Errorf("waited for %v, want %v", waited, hedgeDelay)
		}
		if !slices.ContainsFunc(m.requests, func(r received) bool { return r.host == "b3" }) {
			t.Error("the metadata always came from the same broker")
		}
		if c.Ping(t.Context(), 1) == nil || c.Ping(t.Context(), 2) != nil || c.Ping(t.Context(), 9) == nil {
			t.Error("want a successful ping only for broker 2")
		}
	})
}

func TestFormerAddressOfABrokerIsNotTheSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		c := m.connect(m.options(nil))
		mustMetadata(t, c, nil)
		m.network.Link("mirror", "b1").Cut()
		m.change(func() {
			m.handle = func(_ kmsg.Request, resp kmsg.Response) wire.Message {
				if r, ok := resp.(*kmsg.MetadataResponse); ok {
					r.ClusterID = new("other")
				}
				return resp
			}
		})
		if md, err := c.Metadata(t.Context(), nil); err == nil {
			t.Fatalf("got the cluster %s from an address that is no bootstrap server", md.ClusterID)
		}
		m.network.Heal()
		if got := mustMetadata(t, c, nil).ClusterID; got != "other" {
			t.Errorf("got the cluster %s from the bootstrap server, want other", got)
		}
	})
}

func TestConfigs(t *testing.T) {
	const old, before, after = "message.timestamp.difference.max.ms", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms"
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 1)
		m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
			if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok {
				r.ThrottleMillis = 1000
				for _, resource := range req.(*kmsg.DescribeConfigsRequest).Resources {
					out := kmsg.DescribeConfigsResponseResource{ResourceName: resource.ResourceName, Configs: []kmsg.DescribeConfigsResponseResourceConfig{
						{Name: "retention.ms", Value: new("720"), Source: kmsg.ConfigSourceDefaultConfig},
						{Name: "hidden", Value: new("x"), IsSensitive: true},
						{Name: old, Value: new("5"), Source: kmsg.ConfigSourceDynamicTopicConfig},
					}}
					switch resource.ResourceName {
					case "secret":
						out.ErrorCode = kerr.TopicAuthorizationFailed.Code
					case "3.9":
						out.Configs = append(out.Configs, []kmsg.DescribeConfigsResponseResourceConfig{{Name: before, Value: new("9223372036854775807")}, {Name: after, Value: new("7")}}...)
					}
					r.Resources = append(r.Resources, out)
				}
			}
			return resp
		}
		names := []string{"secret", "3.9", "2.8"}
		for i := range configsChunk {
			names = append(names, fmt.Sprint(i))
		}
		began := time.Now()
		got, err := m.connect(m.options(nil)).Configs(t.Context(), names)
		if n := len(sent[*kmsg.DescribeConfigsRequest](m)); err != nil || len(got) != len(names) || n != 2 || time.Since(began) != time.Second {
			t.Fatalf("got %d topics and %v with %d requests in %v, want 2 requests and one throttle time", len(got), err, n, time.Since(began))
		}
		for name, want := range map[string]Configs{
			"2.8": {Values: map[string]string{"retention.ms": "720", before: "5", after: "5"}, Overrides: []string{after, before}},
			"3.9": {Values: map[string]string{"retention.ms": "720", before: "5", after: "7"}, Overrides: []string{before}},
		} {
			if diff := cmp.Diff(want, got[name]); diff != "" {
				t.Errorf("%s: %s", name, diff)
			}
		}
		if err := got["secret"].Err; !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "DescribeConfigs") {
			t.Errorf("got %v, want a denial that names the right", err)
		}
	})
}

func TestOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
			if q, ok := req.(*kmsg.ListOffsetsRequest); ok && q.ReplicaID == -1 {
				r := resp.(*kmsg.ListOffsetsResponse)
				for _, t := range q.Topics {
					p := t.Partitions[0]
					offset := map[int64]int64{earliest: 3, latest: 90 - int64(q.IsolationLevel)}[p.Timestamp]
					r.Topics = append(r.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Partition: p.Partition, Offset: offset}}})
				}
			}
			return withTopics(req, resp)
		}
		c := m.connect(m.options(nil))
		md := mustMetadata(t, c, nil)
		m.network.Link("mirror", "b2").Cut()
		partitions := []topic.Partition{{Topic: "shared"}, {Topic: "small"}, {Topic: "secret"}, {Topic: "absent"}}
		for i := range int32(3) {
			partitions = append(partitions, topic.Partition{Topic: "shared", Partition: i + 1})
		}
		for which, want := range map[Bound]int64{Start: 3, HighWatermark: 90, LastStable: 89} {
			got := c.Offsets(t.Context(), md, partitions, which)
			for i, tp := range partitions {
				if i < 2 && got[tp] != (Offset{Offset: want}) || i >= 2 && (got[tp].Err == nil || got[tp].Offset != -1) {
					t.Errorf("bound %d of %v: got %+v", which, tp, got[tp])
				}
			}
		}
		if n := len(sent[*kmsg.ListOffsetsRequest](m)); n != 3 {
			t.Errorf("broker 1 got %d requests, want 3", n)
		}
		if start, end, err := c.Leader(1, localTopics).LogOffsets(t.Context(), "shared", 0, 4); start != 3 || end != 90 || err != nil {
			t.Errorf("got %d, %d, %v, want 3 and 90", start, end, err)
		}
	})
}

func TestSizes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.versions[kmsg.DescribeLogDirs] = 2
		m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
			if r, ok := resp.(*kmsg.DescribeLogDirsResponse); ok {
				replicas := []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: 10}, {Partition: 1, Size: 20}, {Size: 1, IsFuture: true}}
				r.Dirs = []kmsg.DescribeLogDirsResponseDir{{Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "small", Partitions: replicas}, {Topic: "shared", Partitions: replicas}}}}
			}
			return withTopics(req, resp)
		}
		c := m.connect(m.options(nil))
		md := mustMetadata(t, c, nil)
		if got, err := c.Sizes(t.Context(), md, []string{"small", "shared", "gone"}); err != nil || !maps.Equal(got, map[string]int64{"small": 30}) {
			t.Errorf("got %v, %v, want only the size of the topic whose partitions all have leaders", got, err)
		}
		m.change(func() { m.handle = withTopics })
		if _, err := c.Sizes(t.Context(), md, []string{"small"}); !errors.Is(err, ErrDenied) {
			t.Errorf("got %v for a response without directories, want ErrDenied", err)
		}
	})
}

func TestMirrors(t *testing.T) {
	f := func(version int16, tag string, want *mirroring.Response) {
		bubble.Test(t, func(t *testing.T) {
			m := newMockSource(t, 1)
			m.versions[kmsg.DescribeCluster] = version
			m.handle = func(_ kmsg.Request, resp kmsg.Response) wire.Message {
				if r, ok := resp.(*kmsg.DescribeClusterResponse); ok && tag != "" {
					r.UnknownTags.Set(extension.MirrorTag, []byte(tag))
				}
				return resp
			}
			if got, err := m.connect(m.options(nil)).Mirrors(t.Context(), mirroring.Request{Action: mirroring.List}); err != nil || !cmp.Equal(got, want) {
				t.Errorf("version %d: got %+v, %v, want %+v", version, got, err, want)
			}
		})
	}
	f(-1, "", nil)
	f(0, "", nil)
	f(2, `{"mirrors":[{"name":"a"}]}`, &mirroring.Response{Mirrors: []mirroring.Mirror{{Name: "a"}}})
}

func TestOversizedResponseIsNotDecoded(t *testing.T) {
	f := func(brokers, bytes int, want error) {
		bubble.Test(t, func(t *testing.T) {
			m := newMockSource(t, 1)
			m.versions[kmsg.Metadata] = 0
			m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
				if req.Key() == kmsg.Metadata.Int16() {
					return rawBody(append(int32To(nil, int32(brokers)), make([]byte, bytes)...))
				}
				return resp
			}
			if _, err := m.connect(m.options(nil)).Metadata(t.Context(), nil); !errors.Is(err, want) {
				t.Errorf("%d brokers in %d bytes: got %v, want %v", brokers, bytes, err, want)
			}
		})
	}
	f(1<<20, 1<<20, rpc.ErrMalformed)
	f(entriesMax+1, 10*(entriesMax+1)+4, errTooManyEntries)
}

// fill gives every array below v two entries, and every string and pointer a value.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("text")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0))
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field)
			}
		}
	}
}

func TestCheckerReadsWhatKmsgWrites(t *testing.T) {
	var checker responseChecker
	for key := range int16(kmsg.MaxKey + 1) {
		req := kmsg.RequestForKey(key)
		if req == nil || !onlyReads(req) && key != kmsg.Metadata.Int16() {
			continue
		}
		for version := range req.MaxVersion() + 1 {
			resp := kmsg.ResponseForKey(key)
			fill(reflect.ValueOf(resp).Elem())
			resp.SetVersion(version)
			d := wire.NewDecoder(resp.AppendTo(nil))
			checker.schema(key, version).Count(&d, resp.IsFlexible())
			if d.Bad() || d.Len() > 0 {
				t.Errorf("%s version %d: bad: %v, %d bytes are left", kmsg.NameForKey(key), version, d.Bad(), d.Len())
			}
		}
	}
}
