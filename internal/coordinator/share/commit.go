package share

import "context"

// A commit is one write of a share partition's state, which any number of acknowledgements wait for.
type commit struct {
	done chan struct{}
	err  error // set before done is closed
}

func (c *commit) finish(err error) {
	c.err = err
	close(c.done)
}

// An Acknowledgement holds the acknowledgements that a request has for one partition, and their result.
type Acknowledgement struct {
	ID
	Acks []Ack // must pass CheckAcks
	Err  error // if it is set beforehand, the partition is skipped

	partition *partition
	commit    *commit
	tally     ackTally
}

// Acknowledge applies the acknowledgements of each partition, all or none, and returns when they are stored or have
// failed. It writes the partitions concurrently.
func (s *Session) Acknowledge(ctx context.Context, list []Acknowledgement) {
	var last *partition
	for i := range list {
		a := &list[i]
		if a.Err != nil || len(a.Acks) == 0 {
			continue
		}
		if a.partition, a.Err = s.loaded(a.ID); a.Err == nil {
			a.Err = a.partition.acknowledge(a, s.member.ID)
		}
		if a.commit != nil {
			if last != nil {
				last.wakeWriter()
			}
			last = a.partition
		}
	}
	if last != nil {
		last.flush(ctx) // saves two goroutine switches
	}
	for i := range list {
		a := &list[i]
		if a.commit != nil {
			select {
			case <-a.commit.done:
				a.Err = a.commit.err
			case <-ctx.Done():
				_, a.Err = stateError(ctx.Err())
			}
		}
		if a.Err == nil {
			s.group.m.stats.count(&a.tally)
		}
	}
}

// acknowledge changes the window. If that needs a write, it sets a.commit, and the caller must start the write.
func (p *partition) acknowledge(a *Acknowledgement, member string) (err error) {
	policy, settings := p.policy(), p.group.settings()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.err(); err != nil {
		return err
	}
	expires := p.m.now() + settings.LockDuration
	if a.tally, err = p.window.acknowledge(a.Acks, member, policy, settings.Renew, expires); err != nil {
		return err
	}
	if a.tally.byType[Renew] > 0 {
		p.expireAt(expires) // the lock duration may have been lowered
	}
	if a.tally.needsWrite() {
		a.commit = p.nextCommit()
	}
	return nil
}

// nextCommit requires mu, and a partition that is not closed.
func (p *partition) nextCommit() *commit {
	if p.pending == nil {
		p.pending = &commit{done: make(chan struct{})}
	}
	return p.pending
}

// writeSoon has the window's changes written in the background. It requires mu.
func (p *partition) writeSoon() {
	if p.ctx.Err() == nil {
		p.nextCommit()
		p.wakeWriter()
	}
}

func (p *partition) wakeWriter() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// flush performs the pending write. If another write is in progress it returns at once, and the partition's goroutine
// performs the pending one afterwards.
func (p *partition) flush(ctx context.Context) {
	p.mu.Lock()
	c := p.pending
	if c == nil || p.writing || p.ctx.Err() != nil {
		p.mu.Unlock()
		return
	}
	p.pending, p.writing = nil, true
	number, state := p.window.beginWrite()
	state.StateEpoch = p.stateEpoch
	end := p.window.end
	p.sentStart = max(p.sentStart, state.StartOffset)
	p.busy.Add(1)
	defer p.busy.Done()
	p.mu.Unlock()

	stale, err := p.store(ctx, state, end)
	if err != nil {
		p.m.stats.FailedWrites.Add(1)
		p.logFailure("cannot store the state of a share partition; its acknowledgements are rolled back", err)
	}
	if stale {
		p.close(err)
	}

	p.mu.Lock()
	p.writing = false
	p.window.endWrite(number, state.StartOffset, err == nil)
	if err != nil {
		p.expireAt(p.window.nextExpiry())
	}
	p.sendLetters()
	p.publish()
	if p.pending != nil {
		p.wakeWriter()
	}
	p.closeIfDrained()
	p.mu.Unlock()
	c.finish(err)
}
