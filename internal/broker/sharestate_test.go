package broker

import (
	"errors"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var shareStateShard = topic.Partition{Topic: topic.ShareGroupState}

func (l *probeRun) shareKey() sharestate.Key {
	return sharestate.Key{Group: "g", TopicID: l.image().Topic("t").ID}
}

func acknowledged(offset int64) sharestate.State {
	return sharestate.State{StateEpoch: 2, LeaderEpoch: 1, Batches: []sharestate.Batch{{First: offset, Last: offset, State: sharestate.Acknowledged, DeliveryCount: 1}}}
}

// Every broker reaches the share coordinator, and no write is lost when the coordinator's broker is killed.
func TestShareStatesInACluster(t *testing.T) {
	(&probe{replicas: []int32{1}}).run(t, func(l *probeRun) {
		l.create(topic.ShareGroupState, []int32{2, 3, 1})
		ctx, k := l.Context(), l.shareKey()
		l.Must(l.coordinators.ShareStates.Initialize(ctx, k, 2, 0))
		_, err := l.coordinators.ShareStates.Read(ctx, k, 1)
		l.Must(err)
		var wg sync.WaitGroup
		for offset := range int64(40) {
			client := l.broker(1 + int(offset%2)*2).coordinators.ShareStates
			wg.Go(func() {
				if err := client.Write(ctx, k, acknowledged(offset+1)); err != nil {
					t.Errorf("offset %d: %v", offset+1, err)
				}
			})
			if offset == 20 {
				l.Kill(2)
			}
		}
		wg.Wait()
		want := acknowledged(1)
		want.Batches[0].Last, want.DeliveryCompleteCount = 40, 40
		for _, id := range []int{1, 3} {
			client := l.broker(id).coordinators.ShareStates
			if got, err := client.Read(ctx, k, 1); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("broker %d: got %+v, %v; want %+v", id, got, err, want)
			}
			if got, err := client.Summary(ctx, k); err != nil || got.StateEpoch != 2 || got.LeaderEpoch != 1 || got.StartOffset != 0 {
				t.Errorf("broker %d: got the summary %+v, %v", id, got, err)
			}
			for want, err := range map[error]error{
				sharestate.ErrFencedLeaderEpoch:       client.Write(ctx, k, sharestate.State{StateEpoch: 2}),
				sharestate.ErrFencedStateEpoch:        client.Initialize(ctx, k, 1, 0),
				sharestate.ErrInvalidRequest:          client.Write(ctx, sharestate.Key{Group: "other", TopicID: k.TopicID}, acknowledged(0)),
				sharestate.ErrUnknownTopicOrPartition: client.Delete(ctx, sharestate.Key{Group: "g", TopicID: k.TopicID, Partition: 1}),
			} {
				if !errors.Is(err, want) {
					t.Errorf("broker %d: got %v, want %v", id, err, want)
				}
			}
		}
		l.Must(l.coordinators.ShareStates.Delete(ctx, k))
		if got, err := l.coordinators.ShareStates.Summary(ctx, k); err != nil || got.StartOffset != -1 || got.DeliveryCompleteCount != -1 {
			t.Errorf("after the deletion: got %+v, %v", got, err)
		}
	})
}

// A single node creates the state topic on first use, prunes it, and loads the pruned log after a restart.
func TestShareStateTopicIsPruned(t *testing.T) {
	static := []string{
		"share.coordinator.state.topic.num.partitions=1", "log.retention.bytes=1000000", "gregor.http.listener=n1:9644",
		"share.coordinator.state.topic.prune.interval.ms=1000", "share.coordinator.cold.partition.snapshot.interval.ms=1000",
	}
	(&probe{static: static}).run(t, func(l *probeRun) {
		ctx, k := l.Context(), l.shareKey()
		find := func(version int16, key string) error {
			req := &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}}
			return kerr.ErrorForCode(call[*kmsg.FindCoordinatorResponse](l.wire(), version, req).Coordinators[0].ErrorCode)
		}
		if old, malformed := find(5, k.String()), find(6, "g"); old != kerr.InvalidRequest || malformed != kerr.InvalidRequest || l.image().Topic(topic.ShareGroupState) != nil {
			t.Errorf("got %v and %v, want INVALID_REQUEST and no topic", old, malformed)
		}
		l.Must(l.coordinators.ShareStates.Initialize(ctx, k, 2, 0))
		l.Must(find(6, k.String()))
		wantConfigs := map[string]string{
			"cleanup.policy": "delete", "compression.type": "producer", "min.insync.replicas": "1", "retention.bytes": "-1", "retention.ms": "-1", "segment.bytes": "104857600",
		}
		if got := l.image().TopicConfigs(topic.ShareGroupState); !reflect.DeepEqual(got, wantConfigs) {
			t.Errorf("got the configs %v, want %v", got, wantConfigs)
		}
		l.Must(l.coordinators.ShareStates.Write(ctx, k, acknowledged(5)))
		time.Sleep(5 * time.Second)
		if o := l.logs.Log(shareStateShard).Offsets(); o.LogStart != 2 || o.End != 3 {
			t.Errorf("the log has offsets %d to %d, want only the snapshot at 2", o.LogStart, o.End)
		}
		if n := l.countSeries("kafka_server_share_coordinator_metrics_last_pruned_offset"); n != 1 {
			t.Errorf("got %v series of the pruned offset, want 1", n)
		}
		l.Stop(1)
		l.Start(1)
		if got, err := l.broker(1).coordinators.ShareStates.Read(ctx, k, 1); err != nil || !reflect.DeepEqual(got.Batches, acknowledged(5).Batches) {
			t.Errorf("after a restart: got %+v, %v", got, err)
		}
	})
}
