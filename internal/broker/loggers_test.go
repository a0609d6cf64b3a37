package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// A broker changes its own log levels, also while the controller is down.
func TestBrokerLoggers(t *testing.T) {
	(&probe{replicas: []int32{1}}).run(t, func(l *probeRun) {
		nc, err := l.Dial(l.Context(), "tcp", "n2:9092")
		l.Must(err)
		defer nc.Close()
		c := &wireClient{t: l.T, c: nc}
		set := func(logger, level string, validateOnly bool) {
			began := time.Now()
			resp := call[*kmsg.IncrementalAlterConfigsResponse](c, 1, &kmsg.IncrementalAlterConfigsRequest{
				ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "2", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: logger, Value: &level}},
				}},
			})
			l.Must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
			l.wantText("0s", time.Since(began))
		}
		levels := func() (list []string) {
			for _, e := range call[*kmsg.DescribeConfigsResponse](c, 4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "2", ConfigNames: []string{"kafka.log", "kafka.log.LogCleaner", "root"},
			}}}).Resources[0].Configs {
				list = append(list, *e.Value)
			}
			return list
		}
		set("kafka.log", "DEBUG", true)
		l.wantText("[WARN WARN WARN]", levels())
		set("kafka.log", "DEBUG", false)
		l.wantText("[DEBUG DEBUG WARN]", levels())
		for name, id := range map[string]int32{"u": 2, "v": 3} {
			l.create(name, []int32{id})
			log := l.broker(int(id)).logs.Log(topic.Partition{Topic: name})
			_, err := log.AppendAsLeader(logtest.Values(l.T, record.BuilderOptions{}, "v"), 0, commitlog.AppendOptions{})
			l.Must(errors.Join(err, log.Roll()))
		}
		if log := l.logged(); !strings.Contains(log, "partition=u-0") || strings.Contains(log, "partition=v-0") {
			l.Errorf("want details from broker 2 only:\n%s", log)
		}
		l.Stop(3, 1)
		set("root", "ERROR", false)
		l.wantText("[DEBUG DEBUG ERROR]", levels())
	})
}

// Tools interpret any rate that DescribeConfigs returns as an active throttle.
func TestRatesAreDescribedOnlyWhenSet(t *testing.T) {
	new(probe).run(t, func(l *probeRun) {
		for _, name := range []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"} {
			described := func() int {
				return len(call[*kmsg.DescribeConfigsResponse](l.wire(), 4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{name},
				}}}).Resources[0].Configs)
			}
			before := described()
			l.Must(l.set(&config.Key{Dynamic: config.ClusterWide}, name+"=1000"))
			l.wantText("0 1", before, described())
		}
	})
}
