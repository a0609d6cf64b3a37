package logdir

import (
	"sync"
	"time"
)

// A taskQueue runs the background tasks of logs, such as syncing a segment after a roll or writing the topic ID of a
// new log. Thousands of logs may be created at once, so a few workers share the tasks; they exit when the queue is
// empty. Tasks that are dropped at shutdown are not lost, because closing a log does the same work.
type taskQueue struct {
	// Invariant: workers <= taskWorkers, and workers > 0 while the queue is not empty. After Halt, workers also counts
	// goroutines that were never started.
	sync.Mutex
	queue   []func()
	workers int
}

const taskWorkers = 4

// logCallbacks holds the manager's callbacks for logs, so that all logs share the same method values.
type logCallbacks struct {
	later func(delay time.Duration, remove func()) // deleteLater
	soon  func(task func())                        // enqueue
}

// enqueue queues a background task and returns immediately.
func (m *Manager) enqueue(task func()) {
	q := &m.logTasks
	q.Lock()
	defer q.Unlock()
	q.queue = append(q.queue, task)
	if q.workers < taskWorkers {
		q.workers++
		m.background(m.runQueuedTasks)
	}
}

func (m *Manager) runQueuedTasks() {
	q := &m.logTasks
	for {
		q.Lock()
		if len(q.queue) == 0 || m.isClosing() {
			q.queue = nil
			q.workers--
			q.Unlock()
			return
		}
		task := q.queue[0]
		q.queue[0] = nil
		q.queue = q.queue[1:]
		q.Unlock()
		task()
	}
}
