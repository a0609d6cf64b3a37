package share

import "time"

// resetCheckMax is how long a partition whose letters are stuck waits for its share coordinator.
const resetCheckMax = 5 * time.Second

// sendLetters starts to write the records that are due to the dead letter topic. A record is archived only after that. It requires
// mu, and that no write is in progress.
func (p *partition) sendLetters() {
	p.lettersBefore = p.window.write
	if p.sending || p.ctx.Err() != nil || len(p.window.letters(p.lettersBefore)) == 0 {
		return
	}
	p.sending = true
	p.busy.Go(func() {
		q := letterQueue{p}
		if p.m.o.DeadLetters != nil {
			p.m.o.DeadLetters.Write(p.ctx, q)
		} else {
			q.Finish(rangesOf(q.Due()), false)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sending, p.stuck = false, false
		if !p.writing { // otherwise the end of that write does this
			p.sendLetters()
			p.closeIfDrained()
		}
	})
}

func rangesOf(letters []DeadLetter) (ranges []Range) {
	for _, l := range letters {
		ranges = append(ranges, Range{First: l.First, Last: l.Last})
	}
	return ranges
}

// A letterQueue is the LetterQueue of a partition. It is empty once that is closed, because the next leader finds the records in
// the stored state.
type letterQueue struct{ p *partition }

func (q letterQueue) Due() []DeadLetter {
	p := q.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return nil
	}
	letters := p.window.letters(p.lettersBefore)
	for i := range letters {
		l := &letters[i]
		l.Group, l.TopicID, l.Partition = p.key.Group, p.key.TopicID, p.source.ID()
	}
	return letters
}

func (q letterQueue) Finish(ranges []Range, stuck bool) {
	p := q.p
	p.mu.Lock()
	p.stuck = stuck
	if p.ctx.Err() == nil && len(ranges) > 0 {
		p.window.skip(ranges)
		p.writeSoon()
		p.publish()
	}
	p.closeIfDrained()
	p.mu.Unlock()
	if stuck && p.retired.Load() { // no write would notice that an operator has reset or deleted the group
		p.closeIfReset(p.ctx, time.Now().Add(resetCheckMax))
	}
}
