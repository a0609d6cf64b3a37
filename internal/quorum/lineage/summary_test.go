package lineage

import (
	"errors"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func born(id, origin string) Summary {
	return Summary{Formed: true, History: History{ID: id, Origin: origin}, Committed: Position{200, 5}}
}

func upgraded(id, origin string) Summary {
	c := born(id, origin)
	c.History.Added = Position{100, 5}
	return c
}

func legacy(origin string, offset int64) Summary {
	return Summary{Formed: true, History: History{Origin: origin}, Committed: Position{offset, 5}}
}

func TestCompare(t *testing.T) {
	f := func(a, b Summary, want error) {
		t.Helper()
		if !errors.Is(Compare(a, b), want) || !errors.Is(Compare(b, a), want) {
			t.Errorf("got %v and %v, want %v", Compare(a, b), Compare(b, a), want)
		}
	}
	f(born("x", "a"), born("x", "a"), nil)
	f(born("x", "a"), Summary{History: History{Origin: "b"}}, nil) // an uncommitted bootstrap
	f(born("x", "a"), born("y", "a"), ErrForeign)
	f(born("x", ""), upgraded("y", ""), ErrForeign)
	f(born("x", ""), legacy("", 1), ErrForeign)
	f(upgraded("x", ""), upgraded("y", "a"), ErrForeign)
	f(upgraded("x", "a"), upgraded("y", "a"), nil) // a takeover by a voter that had missed the first ID
	f(upgraded("x", "a"), legacy("a", 50), nil)
	f(upgraded("x", "a"), legacy("b", 50), ErrForeign)
	f(upgraded("x", ""), legacy("a", 100), nil)
	f(upgraded("x", ""), legacy("a", 101), ErrForeign)
	f(legacy("a", 1), legacy("", 500), nil)
	f(legacy("a", 1), legacy("b", 1), ErrForeign)
}

func TestFollow(t *testing.T) {
	f := func(own, other Summary, want error) {
		t.Helper()
		if err := Follow(own, other); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f(Summary{}, Summary{}, nil)
	f(Summary{}, born("x", "a"), nil)
	f(born("x", ""), Summary{}, ErrUnformed)
	f(born("x", "a"), Summary{History: History{Origin: "b"}}, ErrUnformed)
	f(born("x", "a"), Summary{History: History{Origin: "a"}}, nil) // has not heard of the commit
	f(born("x", "a"), born("y", "b"), ErrForeign)
}

func TestScan(t *testing.T) {
	id, noOp, change := History{ID: "x"}.Record(), new(metadata.NoOpRecord), &metadata.TopicRecord{Name: "t"}
	f := func(formed bool, want string, batches ...metadata.Record) {
		t.Helper()
		var s Scan
		for batch := range slices.Chunk(batches, 1) {
			s.Add(batch)
		}
		if s.Formed != formed || s.History.ID != want {
			t.Errorf("got %v and %q, want %v and %q", s.Formed, s.History.ID, formed, want)
		}
	}
	f(false, "", noOp, id, noOp)
	f(true, "x", id, noOp, change)
	f(true, "", change, id, noOp)
	f(true, "x", change, id, change, change)
}

func TestHistorySurvivesSnapshots(t *testing.T) {
	want := upgraded("x", "a").History
	records := []metadata.Record{want.Record()}
	for range 2 {
		img, _, err := metadata.NewImage("c").Apply(records, 0, 1)
		if err != nil || Of(img) != want {
			t.Fatalf("got %v, %v, want %+v", records, err, want)
		}
		records = slices.Collect(img.Records())
	}
}
