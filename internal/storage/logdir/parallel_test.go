package logdir

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// stuck blocks every file operation below a path until the returned channel is closed.
func stuck(fsys *vfs.Mem, path string) (let chan struct{}) {
	let = make(chan struct{})
	fsys.SetHook(func(op vfs.Op) error {
		if strings.HasPrefix(op.Name, path) {
			<-let
		}
		return nil
	})
	return let
}

// A disk that hangs blocks only its own directory. In the others, partitions can be created and deleted, and a failed
// directory goes offline.
func TestStuckDirectoryHoldsUpNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		m := mustLoad(t, testConfig(fsys, "/a", "/b", "/c"))
		ids := map[string]uuid.UUID{}
		for _, d := range m.Dirs() {
			ids[d.Path] = d.ID
		}
		create := func(i int, dir string) error {
			_, err := m.Create(topic.Partition{Topic: "orders", Partition: int32(i)}, ordersID, commitlog.DefaultConfig(), ids[dir], true)
			return err
		}
		must(t, create(0, "/b"))
		must(t, create(1, "/c"))
		let := stuck(fsys, "/a/")
		created, again := make(chan error, 1), make(chan error, 1)
		go func() { created <- create(2, "/a") }()
		synctest.Wait()
		go func() { again <- create(2, "/a") }()
		must(t, create(3, "/b"))
		must(t, m.Delete(orders0))
		must(t, create(0, "/b"))
		must(t, m.Fail("/c", errors.New("gone")))
		if m.Log(orders1) != nil {
			t.Error("a log of a failed directory is there")
		}
		synctest.Wait()
		if m.Log(orders2) != nil {
			t.Error("a log was created on a hung disk")
		}
		close(let)
		must(t, errors.Join(<-created, <-again))
		if m.Log(orders2) == nil {
			t.Error("there is no log")
		}
		mustClose(t, m)
	})
}

// A directory that hangs does not delay the clean shutdown of the others.
func TestCloseWithAStuckDirectory(t *testing.T) {
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a", "/b"))
	id := m.Dirs()[0].ID
	reached, let, marked := make(chan bool), make(chan bool), make(chan bool)
	fsys.SetHook(func(op vfs.Op) error {
		switch {
		case op.Kind == vfs.OpMkdir && op.Name == "/a/orders-0":
			close(reached)
			<-let
		case op.Kind == vfs.OpRename && op.NewName == "/b/.kafka_cleanshutdown":
			close(marked)
		}
		return nil
	})
	created, closed := make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := m.Create(orders0, ordersID, commitlog.DefaultConfig(), id, true)
		created <- err
	}()
	<-reached
	go func() { closed <- m.Close(context.Background()) }()
	<-marked
	if exists(t, fsys, "/a/.kafka_cleanshutdown") {
		t.Error("a directory is marked as clean in which a partition is being created")
	}
	if _, err := m.Create(orders1, ordersID, commitlog.DefaultConfig(), uuid.Zero, true); !errors.Is(err, ErrClosed) {
		t.Errorf("Create after Close: %v", err)
	}
	close(let)
	must(t, errors.Join(<-created, <-closed))
	fsys.SetHook(nil)
	m = mustLoad(t, testConfig(fsys, "/a", "/b"))
	if m.Log(orders0) == nil {
		t.Error("what was created during shutdown is missing")
	}
	mustClose(t, m)
}

// Partitions are created, deleted and moved concurrently while a directory fails. In the end each has exactly one log,
// in an online directory, and the next startup finds all of them.
func TestConcurrentChanges(t *testing.T) {
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a", "/b", "/c"))
	const partitions, workers = 12, 8
	var changers sync.WaitGroup
	for w := range workers {
		changers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 1))
			for range 60 {
				change(t, m, rng, topic.Partition{Topic: "orders", Partition: rng.Int32N(partitions)})
			}
		})
	}
	changers.Go(func() { must(t, m.Fail("/c", errors.New("gone"))) })
	changers.Wait()
	for i := range int32(partitions) {
		p := topic.Partition{Topic: "orders", Partition: i}
		if _, err := m.Create(p, ordersID, commitlog.DefaultConfig(), uuid.Zero, true); err != nil {
			t.Fatal(err)
		}
	}
	counted := map[string]int{}
	for p, l := range m.Logs() {
		dir := strings.TrimSuffix(l.Dir(), "/"+p.String())
		counted[dir]++
		if !exists(t, fsys, l.Dir()) || dir == "/c" {
			t.Errorf("%v is in %s", p, l.Dir())
		}
	}
	for _, d := range m.dirs {
		if n := counted[d.path] + len(m.registry.allFutures(d)); d.logCount != n {
			t.Errorf("%s has %d logs, and counts %d", d.path, n, d.logCount)
		}
	}
	mustClose(t, m)
	m = mustLoad(t, testConfig(fsys, "/a", "/b"))
	for i := range int32(partitions) {
		if m.Log(topic.Partition{Topic: "orders", Partition: i}) == nil {
			t.Errorf("orders-%d is missing after a restart", i)
		}
	}
	mustClose(t, m)
}

func change(t *testing.T, m *Manager, rng *rand.Rand, p topic.Partition) {
	var err error
	switch rng.IntN(4) {
	case 0, 1:
		_, err = m.Create(p, ordersID, commitlog.DefaultConfig(), uuid.Zero, true)
	case 2:
		err = m.Delete(p, topic.Partition{Topic: "orders", Partition: (p.Partition + 1) % 12})
	case 3:
		err = m.Move(p, []string{"/a", "/b", "/c"}[rng.IntN(3)])
	}
	for _, expected := range []error{ErrUnknownPartition, ErrNoDirectory, ErrMayExist} {
		if errors.Is(err, expected) {
			return
		}
	}
	if _, failed := errors.AsType[*DirError](err); err != nil && !failed {
		t.Error(err)
	}
}

// Concurrently created partitions are spread evenly over the directories.
func TestCreateSpreadsEvenly(t *testing.T) {
	m := mustLoad(t, testConfig(vfs.NewMem(), "/a", "/b", "/c", "/d"))
	var creators sync.WaitGroup
	for i := range int32(40) {
		creators.Go(func() {
			mustCreate(t, m, topic.Partition{Topic: "orders", Partition: i})
		})
	}
	creators.Wait()
	for _, d := range m.dirs {
		if d.logCount != 10 {
			t.Errorf("%s has %d logs, want 10", d.path, d.logCount)
		}
	}
	mustClose(t, m)
}

// A log that is being created counts exactly once at every step, because concurrent creations use the count.
func TestReservedCountsOnce(t *testing.T) {
	var l registry
	l.init()
	d := &dir{path: "/a"}
	counts := func(when string, want int) {
		t.Helper()
		if d.logCount != want {
			t.Errorf("%s: %d logs, want %d", when, d.logCount, want)
		}
	}
	created, givenUp := topic.Partition{Topic: "orders"}, topic.Partition{Topic: "orders", Partition: 1}
	for _, p := range []topic.Partition{created, givenUp} {
		if _, err := l.reserve(p, uuid.Zero, []*dir{d}); err != nil {
			t.Fatal(err)
		}
	}
	counts("reserved", 2)
	if err := l.put(created, entry{log: new(commitlog.Log), dir: d}); err != nil {
		t.Fatal(err)
	}
	counts("one is put", 2)
	l.unreserve(created)
	counts("its creation has ended", 2)
	l.unreserve(givenUp)
	counts("the other is given up", 1)
}

// Partition locks are exclusive, and locking several partitions in any order does not deadlock.
func TestPartitionLocks(t *testing.T) {
	var c partitionLocks
	var holders [4]int
	var all sync.WaitGroup
	for w := range 16 {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 2))
			for range 100 {
				a, b := rng.IntN(4), rng.IntN(4)
				release := c.lock(numbered(a), numbered(b))
				holders[a]++
				if a != b {
					holders[b]++
				}
				if holders[a] != 1 || holders[b] != 1 {
					t.Error(fmt.Sprint("locked twice: ", holders))
				}
				holders[a], holders[b] = 0, 0
				release()
			}
		})
	}
	all.Wait()
	if len(c.held) > 0 {
		t.Errorf("%d locks are still held", len(c.held))
	}
}

func numbered(i int) topic.Partition { return topic.Partition{Topic: "t", Partition: int32(i)} }
