package archive

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A shelf is a repository whose backups are numbered from 0.
type shelf struct {
	*testing.T
	r     *Repository
	store *storetest.Store
	ids   []string
}

func withShelf(t *testing.T, name string, test func(*shelf)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			store := storetest.New()
			test(&shelf{T: t, r: open(t, store), store: store})
		})
	})
}

// add takes a backup, an hour after the last one, of a cluster that has a topic for each letter.
func (s *shelf) add(letters string, scope Scope, changes ...func(*Manifest)) *Manifest {
	time.Sleep(time.Hour)
	m := &Manifest{ClusterID: "cluster", HistoryID: "production", Time: time.Now(), Scope: &scope}
	for name := range strings.SplitSeq(letters, "") {
		if scope.Selects(name) {
			m.Topics = append(m.Topics, &Topic{Name: name, Partitions: []*Partition{{}}})
		} else {
			m.Omitted = append(m.Omitted, name)
		}
	}
	if !slices.Contains(scope.Skip, Groups) {
		m.Groups = []Group{{ID: "readers"}}
	}
	if !slices.Contains(scope.Skip, ACLs) {
		m.ACLs = []ACL{{}}
	}
	for _, change := range changes {
		change(m)
	}
	unread := m.GapSet()
	must(0, s.r.Write(s.Context(), m, func(name string, _ int32) []byte {
		if unread[UnreadFrom(topic.Partition{Topic: name}, 0)] {
			return nil
		}
		return logOf(1).bytes
	}))
	s.ids = append(s.ids, m.ID)
	return m
}

// asEarlierRelease stores a backup again without what only this release writes.
func (s *shelf) asEarlierRelease(m *Manifest) {
	m.Scope, m.Omitted, m.HistorySince = nil, nil, time.Time{}
	must(0, s.r.putDocument(s.Context(), keyOf(m.ID, manifestSuffix), m, true))
	must(0, s.r.putDocument(s.Context(), keyOf(m.ID, summarySuffix), m.summary(""), false))
}

// wantChosen takes the number of a backup, or a part of an error.
func (s *shelf) wantChosen(selection Selection, want any) {
	s.Helper()
	got, err := s.r.Choose(s.Context(), selection)
	if text, wantsError := want.(string); wantsError && !strings.Contains(fmt.Sprint(err), text) {
		s.Errorf("got the error %v, want %q", err, text)
	} else if !wantsError && (err != nil || got.ID != s.ids[want.(int)]) {
		s.Errorf("got %+v and %v, want backup %d of %v", got, err, want, s.ids)
	}
}

func (s *shelf) wantKept(p Policy, want ...int) {
	s.Helper()
	var got []int
	for _, id := range must(s.r.Prune(s.Context(), p, false)).Kept {
		got = append(got, slices.Index(s.ids, id))
	}
	if !slices.Equal(got, want) {
		s.Errorf("%+v keeps %v, want %v", p, got, want)
	}
}

func topics(names ...string) Scope { return Scope{Topics: names} }

func named(want string) Selection {
	return Selection{Topics: func(name, _ string) bool { return name == want }, WithoutAccess: true}
}

func ofRestore(m *Manifest) { m.HistoryID = "restored" }

func TestNarrowerBackups(t *testing.T) {
	for name, scope := range map[string]Scope{"topics": topics("a"), "exclude": {Exclude: []string{"b"}}, "skip": {Skip: []Part{Groups}}} {
		withShelf(t, name, func(s *shelf) {
			s.add("ab", Scope{})
			s.add("ab", Scope{})
			for range 3 {
				s.add("ab", scope)
			}
			s.wantChosen(Selection{}, 1)
			s.wantChosen(named("b"), 1)
			s.wantKept(Policy{Keep: 2}, 0, 1, 3, 4)
			s.wantKept(Policy{KeepDaily: 7}, 1, 4)

			time.Sleep(widerAgeMax)
			s.add("ab", scope)
			s.wantChosen(Selection{}, "days older")
			s.add("ab", Scope{})
			s.wantChosen(Selection{}, 6)
			s.wantKept(Policy{Keep: 1}, 6)
		})
	}
	withShelf(t, "for some topics", func(s *shelf) {
		s.add("ab", Scope{})
		time.Sleep(30 * day)
		s.add("ab", Scope{Topics: []string{"a"}, Skip: []Part{ACLs}})
		s.wantChosen(named("a"), 1)
		s.wantChosen(named("b"), 0)
	})
	withShelf(t, "disjoint", func(s *shelf) {
		s.add("a", topics("a"))
		s.add("ab", topics("b"))
		s.wantChosen(Selection{}, "has something that the other lacks")
		s.wantChosen(named("a"), 0)
		s.wantKept(Policy{Keep: 1}, 0, 1)
	})
	withShelf(t, "a topic may be hidden instead of deleted", func(s *shelf) {
		s.add("ab", Scope{})
		s.add("a", topics("a"), func(m *Manifest) { m.Hidden = true })
		s.wantKept(Policy{Keep: 1}, 0, 1)
	})
	withShelf(t, "to a time", func(s *shelf) {
		s.add("ab", Scope{})
		before := s.add("ab", topics("a")).Time
		s.add("ab", Scope{}, ofRestore)
		s.add("ab", topics("a"))
		s.add("ab", Scope{})
		c := must(s.r.choose(s.Context(), Selection{Time: before.Add(time.Minute)}))
		if c.backup.ID != s.ids[4] || len(c.before) != 1 || c.before[0].ID != s.ids[0] {
			s.Errorf("got %s after %v, want the two backups of the whole cluster", c.backup.ID, c.before)
		}
	})
	withShelf(t, "the wider one is broken", func(s *shelf) {
		s.add("ab", Scope{})
		for o := range s.add("ab", Scope{}).objects {
			s.store.Remove("p/" + o.Key)
		}
		s.add("ab", topics("a"))
		if p, err := s.r.Prune(s.Context(), Policy{Keep: 1}, false); err == nil {
			s.Errorf("got %+v, want an error", p)
		}
	})
}

func TestBackupsOfARestoredCluster(t *testing.T) {
	withShelf(t, "drill", func(s *shelf) {
		s.add("a", Scope{})
		s.add("a", Scope{}, ofRestore)
		s.add("a", Scope{}, ofRestore)
		s.wantChosen(Selection{}, "only a drill")
		s.wantKept(Policy{Keep: 1}, 0, 2)
		s.add("a", Scope{})
		s.wantKept(Policy{Keep: 1}, 2, 3)
		s.wantChosen(Selection{}, 3)
	})
	withShelf(t, "successor", func(s *shelf) {
		s.add("a", Scope{})
		for i := range 9 {
			s.add("a", Scope{}, ofRestore)
			s.wantKept(Policy{Keep: 1}, 0, i+1)
			time.Sleep(day)
		}
		s.wantChosen(Selection{}, 9)
	})
}

func TestPartialBackups(t *testing.T) {
	withShelf(t, "without the earlier records", func(s *shelf) {
		hidden := func(m *Manifest) { m.Gaps = append(m.Gaps, Gap{Code: TopicUnread}) }
		unread := func(m *Manifest) { m.Gaps = append(m.Gaps, Gap{Missing: UnreadFrom(topic.Partition{Topic: "b"}, 0)}) }
		s.add("ab", Scope{}, hidden)
		s.add("ab", Scope{}, hidden, unread)
		s.add("ab", Scope{}, unread)
		s.wantKept(Policy{Keep: 1}, 0, 2)
		s.wantChosen(Selection{}, 0)
		s.wantChosen(named("a"), 2)
		if !must(s.r.Choose(s.Context(), Selection{})).Partial || must(s.r.Choose(s.Context(), named("a"))).Partial {
			s.Error("want a partial restore only if a gap can concern the selected topics")
		}
	})
}

// Each night one topic is created and one deleted.
func TestRepositoryStaysBounded(t *testing.T) {
	const letters = "abcdefghijklmnopqrstuvwxy"
	partial := func(m *Manifest) { m.Hidden, m.Gaps = true, []Gap{{Code: TopicUnread}} }
	for name, night := range map[string]func(s *shelf, topics string){
		"everything":      func(s *shelf, names string) { s.add(names, Scope{}) },
		"exclusion":       func(s *shelf, names string) { s.add(names+"z", Scope{Exclude: []string{"z"}}) },
		"changing list":   func(s *shelf, names string) { s.add(names+"z", topics(strings.Split(names, "")...)) },
		"always partial":  func(s *shelf, names string) { s.add(names, Scope{Exclude: []string{"z"}}, partial) },
		"earlier release": func(s *shelf, names string) { s.asEarlierRelease(s.add(names, Scope{}, withDeletedNote)) },
	} {
		withShelf(t, name, func(s *shelf) {
			night(s, letters[:3])
			for i := 1; i < 20; i++ {
				night(s, letters[i:i+3])
				s.wantKept(Policy{Keep: 2}, i-1, i)
				s.wantChosen(Selection{}, i)
			}
		})
	}
}

func withDeletedNote(m *Manifest) {
	m.Notes = []string{"topics of backup " + m.Follows.ID + " that were deleted since: 1, such as a"}
}

func TestScopeOfAnEarlierRelease(t *testing.T) {
	withShelf(t, "topics", func(s *shelf) {
		s.asEarlierRelease(s.add("ab", Scope{}))
		s.asEarlierRelease(s.add("ab", topics("a")))
		s.asEarlierRelease(s.add("ab", topics("a")))
		s.wantChosen(Selection{}, 0)
		s.wantKept(Policy{Keep: 1}, 0, 1, 2)
		s.wantKept(Policy{Delete: s.ids[1:2]}, 0, 2)
		s.wantKept(Policy{Keep: 1}, 0, 2)
		s.add("ab", Scope{})
		s.wantKept(Policy{Keep: 1}, 3)
	})
	withShelf(t, "drill", func(s *shelf) {
		s.asEarlierRelease(s.add("a", Scope{}))
		s.asEarlierRelease(s.add("a", Scope{}, ofRestore))
		s.wantKept(Policy{Keep: 1}, 0, 1)
	})
}
