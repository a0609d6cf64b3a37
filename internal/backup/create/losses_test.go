package create_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// forge takes a backup, and stores a changed copy of its manifest as the newest one.
func (f *fixture) forge(change func(*archive.Manifest)) {
	m := must(f.repo.Load(f.Context(), f.mustBackUp().ID))
	history := m.HistoryID
	var earlier []string
	for _, e := range must(f.repo.List(f.Context())) {
		earlier = append(earlier, e.ID)
	}
	change(m)
	f.commit(m)
	if m.HistoryID != history { // otherwise the copy would look like the backup of a drill
		must(f.repo.Prune(f.Context(), archive.Policy{Delete: earlier}, false))
	}
}

func (f *fixture) commit(m *archive.Manifest) {
	time.Sleep(time.Second)
	m.Time = time.Now()
	must(must(f.repo.Begin(f.Context(), archive.Subject{ClusterID: m.ClusterID}, m.Time)).Commit(f.Context(), m))
	time.Sleep(time.Second)
}

func (f *fixture) wantUnread(o create.Options, want ...string) {
	f.Helper()
	time.Sleep(time.Second)
	var got []string
	for _, gap := range must(f.backUp(f.Context(), o)).Unread {
		got = append(got, gap.What)
	}
	if !slices.Equal(got, want) {
		f.Errorf("the backup lacks %q, want %q", got, want)
	}
}

func TestLossIsFoundWithoutReuse(t *testing.T) {
	newest := func(f *fixture) *archive.Manifest {
		return &must(f.repo.Choose(f.Context(), archive.Selection{})).Manifest
	}
	for name, before := range map[string]func(*fixture, *create.Options){
		"full": func(_ *fixture, o *create.Options) { o.Full = true },
		"resumed": func(f *fixture, _ *create.Options) {
			f.createTopic("z", 1)
			f.produce("z", slices.Repeat([]string{"k=" + strings.Repeat("v", 1000)}, 50)...)
			ctx, cancel := context.WithTimeout(f.Context(), 10*time.Second)
			defer cancel()
			if _, err := f.backUp(ctx, create.Options{BytesPerSecond: 2000}); !errors.Is(err, context.DeadlineExceeded) {
				f.Fatalf("the backup was not interrupted: %v", err)
			}
		},
		"after a backup of another topic": func(f *fixture, _ *create.Options) {
			f.wantUnread(create.Options{Topics: []string{"other"}})
		},
		"after the backup of a drill": func(f *fixture, _ *create.Options) {
			f.commit(&archive.Manifest{ClusterID: newest(f).ClusterID, HistoryID: "drill"})
		},
		"missing object": func(f *fixture, _ *create.Options) { f.store.Remove(newest(f).Partition("orders", 0).Objects[0].Key) },
		"renamed": func(f *fixture, _ *create.Options) {
			m := newest(f)
			m.Topics[0].Name = "former"
			f.commit(m)
		},
		"unread in the previous backup": func(f *fixture, _ *create.Options) {
			m := newest(f)
			m.Topics[0].Partitions[0] = new(archive.Partition)
			m.Gaps = []archive.Gap{{Missing: archive.UnreadFrom(topic.Partition{Topic: "orders"}, 0)}}
			f.commit(m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(f *fixture) {
				f.createTopic("orders", 1)
				f.createTopic("other", 1)
				f.produce("orders", "a=1", "b=2", "c=3")
				f.produce("other", "x=1", "y=2")
				f.forge(func(m *archive.Manifest) { m.Topic("orders").Partitions = m.Topic("other").Partitions })
				var o create.Options
				before(f, &o)
				f.wantUnread(o, "the former records of orders-0 before offset 2")
				f.wantUnread(create.Options{Full: true})
			})
		})
	}
}

func TestTopicsAndGroupsThatARestoreHasLeftOutAreLost(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.forge(func(m *archive.Manifest) {
			m.HistoryID = "other"
			m.Topics = append(m.Topics, &archive.Topic{Name: "late", Partitions: []*archive.Partition{{}}})
			m.Groups = []archive.Group{{ID: "billing", Offsets: []archive.Offset{{Topic: "orders"}}}}
		})
		f.wantUnread(create.Options{}, "1 topic, such as late", `the offsets of 1 group, such as "billing"`)
		f.wantUnread(create.Options{})
		if p := must(f.repo.Prune(f.Context(), archive.Policy{Keep: 1}, true)); len(p.Held) != 1 {
			f.Errorf("got %+v, want one hold", p)
		}
	})
}

func TestLostPartitionsAreNamed(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.forge(func(m *archive.Manifest) {
			m.Topics[0].Partitions = append(m.Topics[0].Partitions, &archive.Partition{End: 5})
		})
		f.wantUnread(create.Options{}, "partitions 1 to 1 of topic orders")
	})
}

func TestCompactedLogIsReplacedOnlyInLaterEpoch(t *testing.T) {
	run(t, 3, func(f *fixture) {
		f.createTopic("table", 1, "cleanup.policy=compact")
		leader := must(f.admin.ListTopics(f.Context(), "table"))["table"].Partitions[0].Leader
		must(f.admin.AlterPartitionAssignments(f.Context(), kadm.AlterPartitionAssignmentsReq{"table": {0: {leader%3 + 1}}}))
		time.Sleep(time.Minute) // the new leader has a later epoch
		f.produce("table", "a=1")
		rewritten := func(m *archive.Manifest) { m.Topics[0].Partitions[0].Objects[0].LastBatch = "other" }
		f.forge(rewritten)
		f.wantUnread(create.Options{Full: true})
		f.forge(func(m *archive.Manifest) {
			rewritten(m)
			m.Topics[0].Partitions[0].Objects[0].LastEpoch = 0
		})
		f.wantUnread(create.Options{Full: true}, "the former records of table-0 before offset 1")

		// The cleaner removes the batch at the end of the earlier backup, but not the replacement before it.
		f.produce("table", "b=1")
		f.forge(func(m *archive.Manifest) {
			objects := m.Topics[0].Partitions[0].Objects
			objects[len(objects)-1].LastEpoch = 0
		})
		must(f.admin.AlterTopicConfigs(f.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("1000")}, {Name: "min.cleanable.dirty.ratio", Value: new("0")}}, "table"))
		for _, value := range []string{"b=2", "c=1", "c=2"} {
			time.Sleep(5 * time.Second)
			f.produce("table", value)
		}
		time.Sleep(5 * time.Second)
		f.wantUnread(create.Options{}, "the former records of table-0 before offset 2")
	})
}

func TestCompactedLogOfAnotherHistoryIsReplaced(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("table", 1, "cleanup.policy=compact")
		f.produce("table", "a=1")
		f.forge(func(m *archive.Manifest) { m.HistoryID = "other" })
		f.wantUnread(create.Options{})
		f.forge(func(m *archive.Manifest) {
			m.HistoryID, m.Topics[0].Partitions[0].Objects[0].LastBatch = "other", "other"
		})
		f.wantUnread(create.Options{}, "the former records of table-0 before offset 1")

		// The earlier backup is of a restored copy, which has written nothing.
		f.forge(func(m *archive.Manifest) {
			log := m.Topics[0].Partitions[0]
			m.HistoryID, log.Objects[0].LastBatch, log.LeaderEpoch = "other", "other", metadata.EpochMargin
		})
		f.wantUnread(create.Options{})
	})
}

func TestCompactionBetweenBackupsIsNoLoss(t *testing.T) {
	for name, before := range map[string][]string{"removed batch": {"a=1"}, "tombstone with a delete horizon": {"a=1", "b"}} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(f *fixture) {
				f.createTopic("table", 1, "segment.ms=1000", "min.cleanable.dirty.ratio=0")
				setPolicy := func(policy string) {
					must(f.admin.AlterTopicConfigs(f.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, "table"))
				}
				f.produce("table", before...)
				f.mustBackUp()
				setPolicy("compact")
				for _, value := range []string{"a=2", "c=1", "d=1"} {
					time.Sleep(5 * time.Second)
					f.produce("table", value)
				}
				time.Sleep(5 * time.Second)
				setPolicy("delete")
				f.wantUnread(create.Options{})
				f.want("table", append(before[1:], "a=2", "c=1", "d=1")...)
			})
		})
	}
}

func TestBackupNamesTheHistory(t *testing.T) {
	run(t, 1, func(f *fixture) {
		if m := must(f.repo.Load(f.Context(), f.mustBackUp().ID)); m.HistoryID == "" {
			t.Error("the manifest has no history ID")
		}
	})
}

func TestRenamedTopicIsNotCopiedAgain(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.produce("orders", "a=1")
		f.forge(func(m *archive.Manifest) { m.Topics[0].Name = "former" })
		if result := f.mustBackUp(); fmt.Sprint(result.Written, result.Warnings) != "0 []" {
			t.Errorf("the backup wrote %d bytes, and has the warnings %q", result.Written, result.Warnings)
		}
		f.want("orders", "a=1")
	})
}
