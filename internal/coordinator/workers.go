package coordinator

// idleWorkersMax is how many goroutines wait for another background task after they have finished one. The end of each
// transaction is such a task, and a new goroutine would have to grow its stack several times for it.
const idleWorkersMax = 4

// startTask runs task on an idle worker, or on a new one. It never blocks.
func (r *Runtime[M]) startTask(task func()) {
	select {
	case r.tasks <- task:
	default:
		r.wg.Go(func() {
			for ; task != nil; task = r.nextTask() {
				task()
			}
		})
	}
}

// nextTask waits for a task. It returns nil if enough workers are idle, or when the runtime is closed.
func (r *Runtime[M]) nextTask() func() {
	defer r.idleWorkers.Add(-1)
	if r.idleWorkers.Add(1) > idleWorkersMax {
		return nil
	}
	select {
	case task := <-r.tasks:
		return task
	case <-r.ctx.Done():
		return nil
	}
}
