package undeletestate

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

var id = uuid.UUID{0: 1}

func apply(t *testing.T, img *metadata.Image, records ...metadata.Record) *metadata.Delta {
	t.Helper()
	_, d, err := cmp.Or(img, metadata.NewImage("")).Apply(records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func live(name string) []metadata.Record {
	return []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]uuid.UUID, 1)}}
}

func listed(name string) []metadata.Record {
	records, _ := Store(Topic{ID: id, Name: name}, new(Details))
	return records
}

func undeleted(formerNames ...string) []metadata.Record {
	return []metadata.Record{Record(UndeletedKey(id), Undeleted{FormerNames: formerNames})}
}

func TestWhatIsKept(t *testing.T) {
	// want lists the predicates that hold, and the names for which MissedDeletion does.
	f := func(want string, records ...[]metadata.Record) {
		t.Helper()
		img := apply(t, nil, slices.Concat(records...)...).After
		holding := map[string]bool{"used": Used(img), "deleted": IsDeleted(img, id), "keeps": Keeps(img, id), "holds": Holds(img, id),
			"undeleted": UndeletedOf(img, id) != nil, "a": MissedDeletion(img, id, "a"), "b": MissedDeletion(img, id, "b")}
		maps.DeleteFunc(holding, func(_ string, holds bool) bool { return !holds })
		if got := slices.Sorted(maps.Keys(holding)); !slices.Equal(got, slices.Sorted(strings.FieldsSeq(want))) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	other := []metadata.Record{Record(UndeletedKey(uuid.UUID{0: 2}), Undeleted{})}
	f("")
	f("holds", live("a"))
	f("used", other)
	f("used holds", live("a"), other)
	f("used deleted keeps holds a", listed("a"))
	f("used holds", listed("a"), live("b")) // a mirror has created a topic with the same ID
	f("used keeps holds undeleted", live("a"), undeleted("a"))
	f("used keeps holds undeleted a", live("b"), undeleted("a"))
	f("used deleted keeps holds undeleted a b", listed("b"), undeleted("a"))
	f("used undeleted", undeleted("a")) // Kafka has deleted the topic
}

func TestWhatIsGone(t *testing.T) {
	f := func(before, change []metadata.Record, gone, released int) {
		t.Helper()
		d := apply(t, apply(t, nil, before...).After, change...)
		if len(Gone(d)) != gone || len(Released(d)) != released || gone > 0 && (Gone(d)[0].Name != "a" || Gone(d)[0].ID != id) {
			t.Errorf("got the gone topics %v and the released ones %v, want %d and %d", Gone(d), Released(d), gone, released)
		}
	}
	img := apply(t, nil, listed("a")...).After
	remove, unlist := []metadata.Record{&metadata.RemoveTopicRecord{TopicID: id}}, Remove(img, TopicOf(img, id))
	f(live("a"), remove, 1, 0)
	f(live("a"), slices.Concat(remove, listed("a")), 0, 0)
	f(listed("a"), unlist, 1, 1)
	f(listed("a"), slices.Concat(unlist, live("b"), undeleted("a")), 0, 0)
	f(listed("a"), []metadata.Record{Record(OutcomesKey(id), Outcomes{Aborted: []int64{1}})}, 0, 0)
	f(slices.Concat(listed("a"), live("b")), unlist, 0, 0) // the data is the live topic's
	if got := Released(&metadata.Delta{After: img, Configs: []metadata.ConfigResource{Resource}}); got != nil {
		t.Errorf("a snapshot has released %v", got)
	}
}

func TestStoreAndRemove(t *testing.T) {
	for _, value := range []string{"", strings.Repeat("é", ValueMax), "x" + strings.Repeat("é", ValueMax)} {
		want := &Details{Configs: map[string]string{"k": value}}
		records, size := Store(Topic{ID: id, Name: "a"}, want)
		img := apply(t, nil, slices.Concat(records, undeleted("a"), []metadata.Record{Record(OutcomesKey(id), Outcomes{Aborted: []int64{1}})})...).After
		for key, text := range img.Configs(Resource) {
			if len(text) > ValueMax || strings.ToValidUTF8(text, "") != text {
				t.Errorf("Kafka cannot read the %d bytes of %s", len(text), key)
			}
		}
		stored := TopicOf(img, id)
		got, err := DetailsOf(img, stored)
		if err != nil || got.Configs["k"] != value || size < len(value) {
			t.Errorf("a value of %d bytes was not stored intact, in about %d bytes: %v", len(value), size, err)
		}
		img = apply(t, img, append(Remove(img, stored), RemoveUndeleted(img, id)...)...).After
		if Used(img) || RemoveUndeleted(img, id) != nil {
			t.Errorf("the keys %v remain", slices.Collect(maps.Keys(img.Configs(Resource))))
		}
		if _, err := DetailsOf(img, stored); err == nil {
			t.Error("missing details are no error")
		}
		stored.Version++
		if _, err := DetailsOf(img, stored); !strings.Contains(fmt.Sprint(err), "upgrade all nodes") {
			t.Errorf("got %v for a later version", err)
		}
	}
}

func TestTopicsAreInOrderOfDeletion(t *testing.T) {
	records := []metadata.Record{Record(extension.UndeleteTopicKey+"invalid", Topic{})}
	for i, name := range []string{"c", "b", "a"} {
		stored, _ := Store(Topic{ID: uuid.UUID{0: byte(i + 1)}, Name: name, Deletion: int64(i / 2)}, new(Details))
		records = append(records, stored...)
	}
	got := ""
	for _, listed := range Topics(apply(t, nil, records...).After) {
		got += listed.Name
	}
	if got != "bca" {
		t.Errorf("got %s, want bca", got)
	}
}

func TestOutcomes(t *testing.T) {
	o := OutcomesOf(metadata.NewImage(""), id)
	f := func(producer int64, want string) {
		t.Helper()
		committed, known := o.Of(producer)
		if got := fmt.Sprint(committed, known, o.Wants(producer)); got != want {
			t.Errorf("producer %d of %d: got committed, known and wanted %s, want %s", producer, o.Len(), got, want)
		}
	}
	for producer := range int64(outcomesMax - 1) {
		o.Add(math.MaxInt64-producer, producer%2 == 0)
	}
	f(math.MaxInt64, "true true false")
	f(math.MaxInt64-1, "false true false")
	f(1, "false false true")
	o.Add(2, true)
	f(1, "false false false")
	if size := len(*Record(OutcomesKey(id), o).Value); size > ValueMax {
		t.Errorf("Kafka cannot read %d bytes", size)
	}
}
