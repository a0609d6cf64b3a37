package controller

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestISRAfterEarlyFencing(t *testing.T) {
	check := func(replicas int16, minISR int, elr int16, want int) {
		t.Helper()
		f, rules := newFleet(t), testRules()
		f.startBrokers(1, 2, 3)
		f.apply([]metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: elr}}, nil)
		f.create("t", 1, replicas)
		rules.Topics = func(*metadata.Image) func(string) TopicRules {
			return func(string) TopicRules { return TopicRules{MinISR: minISR} }
		}
		f.apply(fenceEarly(f.img, f.img.Broker(f.img.Topic("t").Partitions[0].Leader), liveness.Silent, &rules), nil)
		if p := f.img.Topic("t").Partitions[0]; len(p.ISR) != want || p.Leader == metadata.NoLeader {
			t.Errorf("%d replicas, minimum %d, ELR version %d: got leader %d and ISR %v, want %d members", replicas, minISR, elr, p.Leader, p.ISR, want)
		}
	}
	check(3, 1, 1, 2)
	check(3, 2, 0, 2)
	check(2, 1, 1, 2)
	check(2, 2, 1, 1)
	check(2, 2, 0, 2)
}
