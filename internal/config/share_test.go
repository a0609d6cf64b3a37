package config

import (
	"strings"
	"testing"
	"time"
)

func TestShareDelivery(t *testing.T) {
	b := mustParse(t, "group.share.delivery.count.limit=3")
	if got, want := b.ShareDelivery(nil), (ShareDelivery{LockDuration: 30 * time.Second, DeliveryCountLimit: 3, MaxRecordLocks: 2000, Renew: true}); got != want {
		t.Errorf("defaults: got %+v, want %+v", got, want)
	}
	got := b.ShareDelivery(map[string]string{
		"share.record.lock.duration.ms": "1000", "share.delivery.count.limit": "25", "share.partition.max.record.locks": " 150",
		"share.isolation.level": "read_committed", "share.renew.acknowledge.enable": "FALSE", "share.auto.offset.reset": "by_duration:PT1H",
		"errors.deadletterqueue.topic.name": "dlq.a", "errors.deadletterqueue.copy.record.enable": "true",
	})
	if want := (ShareDelivery{15 * time.Second, 10, 150, true, false, OffsetReset{false, true, time.Hour}, "dlq.a", true}); got != want {
		t.Errorf("overrides: got %+v, want %+v", got, want)
	}
	for key, value := range map[string]string{"share.auto.offset.reset": "by_duration:PT-1H", "errors.deadletterqueue.topic.name": "__dlq"} {
		if err := b.ValidateGroup(map[string]string{key: value}); !strings.HasPrefix(errorText(err), key+"="+value) {
			t.Errorf("%s=%s: got %v", key, value, err)
		}
	}
	for _, setting := range []string{"group.share.partition.max.record.locks=9000", "group.share.record.lock.duration.ms=1000"} {
		if _, _, err := Parse(nil, "", []string{setting}); !strings.Contains(errorText(err), setting) {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

func TestDeadLetterTopicHasALegalName(t *testing.T) {
	b := mustParse(t, "")
	f := func(name string, want bool) {
		t.Helper()
		err := b.ValidateGroup(map[string]string{"errors.deadletterqueue.topic.name": name})
		if accepted := err == nil; accepted != want {
			t.Errorf("%q: got %v, want accepted: %v", name, err, want)
		}
	}
	f("", true) // the group has no dead letter topic
	f(" dlq.jobs ", true)
	f(strings.Repeat("a", 249), true)
	f(strings.Repeat("a", 250), false)
	f("dlq.failed jobs", false)
	f("..", false)
}
