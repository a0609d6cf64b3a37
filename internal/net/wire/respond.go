package wire

// enqueue passes the current response to the responder, because it is deferred or follows a deferred one.
func (c *Conn) enqueue() error {
	if err := c.out.Flush(); err != nil {
		return err
	}
	if c.out.deferred == nil {
		c.out.end()
	}
	w := c.out
	c.out = Response{flush: w.flush, share: w.share}
	w.flush = nil
	if w.share.holds() {
		c.out.share = &share{pool: &c.server.responses, conn: c}
	} else {
		w.share = nil
	}
	if c.queue == nil {
		c.queue, c.done = make(chan *Response, deferredMax), make(chan struct{})
		go (&responder{c: c}).run()
	}
	c.queued.Add(1)
	c.queue <- &w
	return nil
}

// A responder completes and sends the queued responses of a connection in order. It exits when the queue is closed, and
// Conn.serve waits for that.
type responder struct {
	c      *Conn
	held   *Response // complete but not yet sent
	merged int32     // number of responses in held
}

func (r *responder) run() {
	defer close(r.c.done)
	for w := range r.c.queue {
		if err := r.respond(w); err != nil {
			r.fail(err)
			return
		}
	}
}

// respond completes w and sends it, unless the next queued response can be sent in the same write.
func (r *responder) respond(w *Response) error {
	if r.held != nil && (w.mayWait() || w.share.holds()) { // a response with a share is too large to copy
		if err := r.send(); err != nil {
			w.release()
			return err
		}
	}
	if w.deferred != nil {
		if err := w.deferred.Finish(r.c.ctx, w); err != nil {
			w.release()
			return err
		}
		w.end()
	}
	r.hold(w)
	if len(r.c.queue) == 0 || len(r.held.Buf) >= flushSize {
		return r.send()
	}
	return nil
}

func (r *responder) hold(w *Response) {
	r.merged++
	if r.held == nil {
		r.held = w
		return
	}
	r.held.append(w)
}

func (r *responder) send() error {
	r.c.served.Store(true)
	err := r.c.send(r.held, len(r.held.Buf))
	r.held.release()
	r.c.queued.Add(-r.merged)
	r.held, r.merged = nil, 0
	return err
}

// fail closes the connection, which stops its reading goroutine. It drops the queued responses, including those that
// the reading goroutine is about to queue.
func (r *responder) fail(err error) {
	r.c.resetIfUnserved(err)
	r.c.cancel()
	r.c.nc.Close()
	if r.held != nil {
		r.held.release()
	}
	for w := range r.c.queue {
		w.release()
	}
}
