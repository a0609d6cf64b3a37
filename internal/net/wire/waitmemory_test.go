package wire

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// reachableBytes returns the size of the heap without garbage and pooled buffers.
func reachableBytes() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// queuedLog returns a segment with one batch, on the layers of file systems that a broker has, and with one thread for reads.
func queuedLog(t *testing.T, mem *vfs.Mem, batch []byte) *segment.Segment {
	dirs := []string{"/log"}
	if err := vfs.MkdirAll(mem, "/log/t-0", 0o755); err != nil {
		t.Fatal(err)
	}
	queue := diskqueue.New(mem, dirs, diskqueue.Resources{Threads: 2})
	s, err := segment.Create(diskspace.New(queue.FS(), dirs, mib).FS(), "/log/t-0", 0, segment.Config{}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	if err := s.Append(batch); err != nil {
		t.Fatal(err)
	}
	return s
}

// A connection that waits for the disk holds no large buffer for its request, its records or their encryption.
func TestWaitingConnectionsHoldNoLargeBuffer(t *testing.T) {
	const connections, bytesEach = 100, 48 << 10 // includes the client
	source := logOf(t, false, 2*copyStep)
	batch := bytesIn(t, source, int(source.Size()))
	listeners, config := tlsSecurity(t)
	f := func(encrypted bool, size int) {
		slices := make([]segment.Slice, connections)
		cfg := Config{Handler: handlerFunc(func(_ context.Context, r *Request, w *Response) error {
			return w.AppendSlice(slices[r.CorrelationID])
		})}
		if encrypted {
			cfg.Security = map[string]*ListenerSecurity{"PIPE": listeners["PLAINTEXT"]}
		}
		t.Run(fmt.Sprint(encrypted, size), func(t *testing.T) {
			withPipeServer(t, cfg, func(t *testing.T, s *pipeServer) {
				mem, proceed := vfs.NewMem(), make(chan struct{})
				log := queuedLog(t, mem, batch)
				for i := range slices {
					slices[i] = sliceOf(t, log, size)
				}
				mem.SetHook(func(vfs.Op) error {
					<-proceed
					return nil
				})
				before := reachableBytes()
				var clients sync.WaitGroup
				for i := range int32(connections) {
					c := s.dial()
					if encrypted {
						c = tls.Client(c, config)
					}
					clients.Go(func() {
						c.Write(frame(i, nil))
						r := bufio.NewReaderSize(c, 16)
						r.Peek(16) // so that the client allocates nothing until the records arrive
						expectResponse(t, r, i, batch[:size])
					})
				}
				synctest.Wait()
				each := (reachableBytes() - before) / connections
				if each > bytesEach {
					t.Errorf("each connection holds %d bytes, want at most %d", each, bytesEach)
				}
				close(proceed)
				clients.Wait()
			})
		})
	}
	f(false, sendfileMin-1000)
	f(false, copyStep+1000)
	f(true, copyStep+1000)
}
