package broker

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// tieredLogProbe returns a probe whose topic is tiered, with the given further configs.
func tieredLogProbe(value string, scenario func(*probeRun) any, topic ...string) *probe {
	return &probe{
		value: value, scenario: scenario, topic: append(topic, "remote.storage.enable=true"),
		files: func(f *securedCluster) { f.tierStore = storetest.New() },
		static: []string{
			"gregor.tier=file:///tier", "remote.log.manager.task.interval.ms=1000", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
		},
	}
}

// tierSegments writes three segments of one record and waits for uploads and retention.
func (l *probeRun) tierSegments() {
	for range 3 {
		l.write(1, 1000)
		l.Must(l.tLog().Roll())
	}
	time.Sleep(10 * time.Second)
}

// addReplica assigns t to node 2 too.
func (l *probeRun) addReplica() {
	errs, err := l.controller.AlterReassignments(l.Context(), []controller.Reassignment{{Partition: probed, Replicas: []int32{1, 2}}}, true)
	l.Must(err)
	l.Must(errs[0])
}

func tieredLogProbes() map[string]*probe {
	tiers := func(l *probeRun) any {
		l.tierSegments()
		return []int64{l.tLog().Offsets().LocalStart(), l.tLog().TieredEnd()}
	}
	all := map[string]*probe{
		"remote.storage.enable":   tieredLogProbe("true", tiers),
		"remote.log.copy.disable": tieredLogProbe("true", tiers),
		"local.retention.bytes":   tieredLogProbe("1", tiers),
		"local.retention.ms":      tieredLogProbe("1000", tiers),
		"remote.copy.lag.ms":      tieredLogProbe("3600000", tiers),
		"remote.copy.lag.bytes":   tieredLogProbe("1", tiers, "remote.copy.lag.ms=3600000"),
		"remote.log.delete.on.disable": tieredLogProbe("true", func(l *probeRun) any {
			k, _ := config.Lookup(config.ScopeTopic, "remote.storage.enable")
			return l.set(k, k.Name+"=false")
		}),
		"follower.fetch.last.tiered.offset.enable": tieredLogProbe("true", func(l *probeRun) any {
			l.tierSegments()
			l.addReplica()
			time.Sleep(2 * time.Second)
			return l.broker(2).logs.Log(probed).Offsets().LocalStart()
		}, "local.retention.bytes=1"),
	}
	all["remote.storage.enable"].topic = nil
	all["follower.fetch.last.tiered.offset.enable"].replicas = []int32{1}
	return all
}

// A new replica downloads no records from the store, so the size of the remote data does not matter.
func TestNewReplicaOfTieredPartition(t *testing.T) {
	p := tieredLogProbe("", nil, "local.retention.bytes=1")
	p.replicas = []int32{1}
	p.run(t, func(l *probeRun) {
		l.tierSegments()
		store := l.tierStore.(*storetest.Store)
		var downloads atomic.Int32
		store.SetHook(func(r storetest.Request) storetest.Fault {
			if r.Op == storetest.Get && strings.HasSuffix(r.Key, ".log") && r.Length != 1 { // one byte confirms an object's length
				downloads.Add(1)
			}
			return storetest.Fault{Delay: 30 * time.Millisecond}
		})
		l.addReplica()
		time.Sleep(time.Second)
		follower := l.broker(2).logs.Log(probed)
		state := func() string {
			o := follower.Offsets()
			return fmt.Sprint(l.quorum.Image().Topic("t").Partitions[0].ISR, o.LogStart, o.LocalStart(), o.End, downloads.Load())
		}
		if got, want := state(), "[1 2] 0 2 3 0"; got != want {
			t.Fatalf("ISR, log start, local start, log end and downloads: got %s, want %s", got, want)
		}
		l.Must(follower.Roll())
		l.tierSegments()
		if got, want := state(), "[1 2] 0 3 6 0"; got != want {
			t.Errorf("after the follower's local retention: got %s, want %s", got, want)
		}
	})
}
