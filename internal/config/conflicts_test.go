package config

import (
	"slices"
	"testing"
)

func TestConflictingDynamicValueLeavesTheOthersInEffect(t *testing.T) {
	static := mustParse(t, "log.cleaner.dedupe.buffer.size=2000000")
	b, rejected := static.With(map[string]string{
		"log.cleaner.threads": "2", "log.retention.ms": "-1",
		"gregor.compaction.strategy": "header", "gregor.compaction.strategy.header": "version", // the first needs the second
	}, map[string]string{"message.max.bytes": "300"})
	if len(rejected) != 1 || b.Int("log.cleaner.threads") != 1 {
		t.Errorf("rejected %v, want only log.cleaner.threads", rejected)
	}
	for key, want := range map[string]string{"retention.ms": "-1", "gregor.compaction.strategy": "header", "max.message.bytes": "300"} {
		if got, _ := b.Topic(nil).Get(key); got != want {
			t.Errorf("got %s=%s, want %s", key, got, want)
		}
	}
}

func TestCordonOfARetiredDiskIsHarmless(t *testing.T) {
	own := map[string]string{cordonedKey: "retired,b"}
	b, rejected := mustParse(t, "log.dirs=a,b").With(map[string]string{"log.retention.ms": "-1"}, own)
	if retention := b.Topic(nil).Long("retention.ms"); retention != -1 || len(rejected) > 0 {
		t.Errorf("got retention.ms=%d and %v, want -1 and no error", retention, rejected)
	}
	if got := b.CordonedDirs(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got the cordons %q, want b", got)
	}
	if err := b.ValidateDynamic(own, true); err != nil {
		t.Errorf("the stored cordon blocks changes: %v", err)
	}
	if b.ValidateDynamic(map[string]string{cordonedKey: "retired,misspelled"}, true) == nil {
		t.Error("accepted a new cordon of an unknown directory")
	}
}

func TestConflictingUpdateKeepsTheValueInEffect(t *testing.T) {
	const key = "log.cleaner.min.compaction.lag.ms"
	b, _ := mustParse(t, "log.cleaner.max.compaction.lag.ms=5000").With(map[string]string{key: "1000"}, nil)
	b, rejected := b.With(map[string]string{key: "7000"}, nil)
	if got := b.Long(key); got != 1000 || len(rejected) != 1 {
		t.Errorf("got %d and %v, want 1000 and one error", got, rejected)
	}
}
