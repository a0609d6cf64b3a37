package longrun

import (
	"regexp"
	"runtime"
	"testing"
	"time"
)

var (
	activeInBubble = regexp.MustCompile(`(?m)^goroutine \d+ \[(running|runnable|preempted|syscall|GC ).*synctest bubble`)
	mutexInBubble  = regexp.MustCompile(`(?m)^goroutine \d+ \[sync\.(RW)?Mutex.*synctest bubble`)
)

// watchMutexes ends the process if virtual time has stopped because a goroutine waits for a mutex whose holder sleeps. It
// looks at the states of the goroutines, so a busy machine cannot trigger it. It must be called outside the bubble.
func watchMutexes(t *testing.T) {
	const confirmations = 3
	ctx := t.Context()
	go func() {
		buf := make([]byte, 8<<20)
		for stopped := 0; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(2 * time.Second):
			}
			stacks := buf[:runtime.Stack(buf, true)]
			stopped++
			if activeInBubble.Match(stacks) || !mutexInBubble.Match(stacks) {
				stopped = 0
			}
			if stopped == confirmations {
				panic(t.Name() + ": stall: a goroutine waits for a mutex whose holder sleeps or waits for the disk\n\n" + string(stacks))
			}
		}
	}()
}
