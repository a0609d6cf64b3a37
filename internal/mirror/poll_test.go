package mirror

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
)

func TestLocate(t *testing.T) {
	f := func(ownID bool, md *source.Metadata, want string, isReplaced bool) {
		t.Helper()
		v := &mirrorView{Mirror: &mirrorstate.Mirror{SourceClusterID: "source"}}
		p := partitionView{&topicView{Topic: &metadata.Topic{Name: "t", ID: idT}, state: &mirrorstate.Topic{OwnID: ownID}}, 0}
		_, err := (&remote{md: md}).locate(v, p)
		wantText(t, err, want)
		wantEqual(t, (&remote{md: md}).isReplaced(v, p), isReplaced)
	}
	f(false, sourceWith(source.Topic{ID: idT, Partitions: []source.Partition{{Leader: 0}}}), "", false)
	f(false, sourceWith(source.Topic{Partitions: ledIn(0)}), "", false)
	f(true, sourceWith(source.Topic{ID: idU, Partitions: ledIn(0)}), "", false)
	f(false, sourceWith(source.Topic{ID: idU, Partitions: ledIn(0)}), "created it again", true)
	f(false, sourceWith(source.Topic{Err: source.ErrUnknownTopic}), "has deleted the topic", true)
	f(false, sourceWith(source.Topic{Err: source.ErrDenied}), "denied", false)
	f(false, sourceWith(source.Topic{ID: idT}), "does not list the partition", false)
	f(false, sourceWith(source.Topic{ID: idT, Partitions: []source.Partition{{Leader: -1}}}), "no leader", false)
	f(false, nil, "not responded", false)
	f(false, new(source.Metadata), "not responded", false)
}

func TestPoll(t *testing.T) {
	row := func(name string, prepare func(*fixture), complete, knowsEnd, fetches bool) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			wantEqual(f.T, f.l.poll(), complete)
			wantEqual(f.T, f.l.remote.Load().ends[t0].offset == 5, knowsEnd)
			f.fetch()
			wantEqual(f.T, f.log().Offsets().End == 5, fetches)
		})
	}
	topicError := func(err *kerr.Error) func(*fixture) {
		return func(f *fixture) {
			onResponse(f.remote, func(_ int32, r *kmsg.MetadataResponse) { r.Topics[0].ErrorCode = err.Code })
		}
	}
	row("healthy", unchanged, true, true, true)
	row("paused", paused, true, true, false)
	row("failed", failed, true, true, false)
	row("promoted", promoted, true, true, false)
	row("failed over", failedOver, true, false, false)
	row("source down", sourceDown, false, false, false)
	row("source down after promotion", both(sourceDown, promoted), true, false, false)
	row("recreated", recreated, true, false, false)
	row("denied", topicError(kerr.TopicAuthorizationFailed), true, false, false)
	row("no leader", topicError(kerr.LeaderNotAvailable), false, false, false)
	row("no leader after promotion", both(topicError(kerr.LeaderNotAvailable), promoted), true, false, false)

	scenario(t, "ends are read twice in an interval", func(f *fixture) {
		f.l.poll()
		first := ago(0)
		time.Sleep(pollInterval/2 - time.Millisecond)
		f.l.poll()
		wantEqual(f.T, f.l.remote.Load().ends[t0].at, first)
		time.Sleep(time.Millisecond)
		f.l.poll()
		wantEqual(f.T, f.l.remote.Load().ends[t0].at, ago(0))
		wantEqual(f.T, f.l.remote.Load().contact, ago(0))
	})
}

func TestOutdatedBrokers(t *testing.T) {
	// epochs has the leader epoch that each broker of the source reports. The copy has records of sourceEpoch.
	row := func(name string, epochs map[int32]int32, down []int32, want int32, wantErr string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			f.remote.change(func() { f.remote.brokers, f.remote.down = slices.Sorted(maps.Keys(epochs)), down })
			onResponse(f.remote, func(broker int32, r *kmsg.MetadataResponse) { r.Topics[0].Partitions[0].LeaderEpoch = epochs[broker] })
			f.l.poll()
			wantText(f.T, f.l.remote.Load().err, wantErr)
			wantEqual(f.T, f.l.remote.Load().md.Topics["t"].Partitions[0].Epoch, want)
		})
	}
	row("another broker is up to date", map[int32]int32{1: 2, 2: 4}, nil, 4, "")
	row("two brokers agree", map[int32]int32{1: 2, 2: 2}, nil, 2, "")
	row("the only broker", map[int32]int32{1: 2}, nil, 2, "")
	row("unconfirmed", map[int32]int32{1: 2, 2: 2}, []int32{2}, sourceEpoch, "no other broker responds")
	row("higher epoch", map[int32]int32{1: 4, 2: 4}, []int32{2}, 4, "")

	scenario(t, "after a restart, only the log knows the epoch", func(f *fixture) {
		f.fetch()
		f.l.remote.Store(new(remote))
		stale := func(epoch int32) bool {
			return f.l.isStale(f.l.view.Load(), sourceWith(source.Topic{ID: idT, Partitions: ledIn(epoch)}))
		}
		wantText(f.T, []bool{stale(-1), stale(0), stale(sourceEpoch - 1), stale(sourceEpoch)}, "[false,true,true,false]")
		failed(f)
		wantEqual(f.T, stale(0), false)
	})
}

func TestSkip(t *testing.T) {
	row := func(name string, prepare func(*fixture), want string, fails bool) {
		scenario(t, name, func(f *fixture) {
			prepare(f)
			err := f.l.skip(f.hosted(), 5, 9)
			wantText(f.T, err, want)
			_, isFailure := errors.AsType[*replica.MirrorFailure](err)
			wantEqual(f.T, isFailure, fails)
			if want == "" {
				f.wantChanges("missed:{first:5,end:9,")
			}
		})
	}
	row("deleted records", (*fixture).fetch, "", false)
	row("read-only source", both(sourceIsRescue, (*fixture).fetch), "may lack its tier", true)
	row("read-only source and empty copy", func(f *fixture) { sourceIsRescue(f); f.l.poll() }, "", false)
	row("no topic IDs", func(f *fixture) { f.topic.OwnID = true; f.store() }, "", false)
	row("no topic IDs, and old records stay", func(f *fixture) { f.topic.OwnID, f.mirror.LocalRetention = true, true; f.store() }, "it has no topic IDs", true)
	row("recreated", both((*fixture).fetch, recreated), "created it again", false)
	row("rejected", func(f *fixture) { f.result.Rejected = map[int]string{0: "old epoch"} }, "cannot record", false)
}

func TestPositions(t *testing.T) {
	scenario(t, "offsets of groups", func(f *fixture) {
		at := func(name string, partition int32, offset, want int64, epoch int32) {
			f.Helper()
			got := f.l.positions(f.Context(), []mirroring.Position{{Topic: name, Partition: partition, Offset: offset}})
			wantEqual(f.T, got[0], mirroring.Position{Topic: name, Partition: partition, Offset: want, LeaderEpoch: epoch})
		}
		at("t", 0, 3, -1, 0) // the copy has not been compared with the source
		f.addU(-1, 2)
		f.fetch()
		at("t", 0, 0, 0, -1)
		at("t", 0, 1, 1, sourceEpoch)
		at("t", 0, 9, 5, sourceEpoch)
		at("t", 1, 3, -1, 0)
		at("t", -1, 3, -1, 0)
		at("u", 0, 3, -1, 0)
		at("u", 1, 3, -1, 0) // its leader returns no position
		at("v", 0, 3, -1, 0)
		failedOver(f)
		wantText(f.T, slices.Collect(maps.Keys(f.l.groupTopics())), "[u]")
	})
	scenario(t, "groups are not copied while paused", func(f *fixture) {
		f.l.syncGroups()
		synced := ago(0)
		paused(f)
		time.Sleep(time.Second)
		f.l.syncGroups()
		wantEqual(f.T, f.l.groups.Status().Synced, synced)
	})
}
