package config

import (
	"slices"
	"strings"
	"testing"
)

func TestFlushKeyReplacesDurableDefault(t *testing.T) {
	f := func(brokerKeys, topicKeys, want string) {
		t.Helper()
		b, _, err := Parse(nil, "", strings.Fields(brokerKeys))
		if err != nil {
			t.Fatal(err)
		}
		overrides := map[string]string{}
		for pair := range strings.FieldsSeq(topicKeys) {
			key, value, _ := strings.Cut(pair, "=")
			overrides[key] = value
		}
		c := b.Topic(overrides)
		entries := c.Describe()
		e := entries[slices.IndexFunc(entries, func(e Entry) bool { return e.Name == "flush.messages" })]
		if got, _ := c.Get("flush.messages"); got != want || *e.Value != want || *e.Synonyms[0].Value != want {
			t.Errorf("broker %q, topic %q: flush.messages is %s, described as %s from %s, want %s",
				brokerKeys, topicKeys, got, *e.Value, *e.Synonyms[0].Value, want)
		}
		noFlushKey := !strings.Contains(brokerKeys+topicKeys, "flush.m") && want == "1" && !strings.Contains(brokerKeys, "messages")
		if c.DurableByDefault() != noFlushKey {
			t.Errorf("broker %q, topic %q: DurableByDefault is %t", brokerKeys, topicKeys, c.DurableByDefault())
		}
	}
	f("", "", "1")
	f("log.flush.offset.checkpoint.interval.ms=1000", "retention.ms=1", "1")
	f("log.flush.interval.ms=1000", "", NoFlushLimit)
	f("log.flush.scheduler.interval.ms=1000", "", NoFlushLimit)
	f("", "flush.ms=1000", NoFlushLimit)
	f("log.flush.interval.messages=100", "", "100")
	f("", "flush.messages=100", "100")
	f("log.flush.interval.ms=1000", "flush.messages=1", "1")
	f("log.flush.interval.messages=1", "flush.ms=1000", "1")
}

func TestFlushIntervalIsNoGainOverDurableDefault(t *testing.T) {
	f := func(messages string, want Drawback) {
		t.Helper()
		effective := map[string]string{"flush.messages": messages, "flush.ms": "1000"}
		if got := DrawbackOf(effective, "flush.ms", NoFlushLimit); got != want {
			t.Errorf("flush.messages=%s: got %q, want %q", messages, got, want)
		}
	}
	f("1", NoDrawback)
	f(NoFlushLimit, EndangersRecords)
}
