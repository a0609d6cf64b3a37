package broker

import (
	"context"
	"runtime"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/memlimit"
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
)

// queueFileOperations limits the threads that the log directories occupy. The queue is above the disk monitor, so that a long
// queue on a working disk is not a stall.
func (b *Broker) queueFileOperations(c *config.Broker) {
	r := diskqueue.Resources{Heap: b.env.Memory()}
	if b.env.FS == nil { // otherwise the broker must not depend on the host
		r.CPUs, r.Threads = runtime.GOMAXPROCS(0), memlimit.Threads()
	}
	q := diskqueue.New(b.fs, c.LogDirs(), r)
	b.disks.queue, b.fs = q, q.FS()
	b.onStop("write-back", func(context.Context) error {
		q.Wait()
		return nil
	})
}
