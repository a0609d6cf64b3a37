package producer

import "github.com/gregor-kafka/gregor/internal/support/invariant"

// A leader admits a producer by the size of its first batch, but the entry then grows. Trimming returns it to that
// size, so that growth never evicts an admitted producer. The dropped batches are still in the log.

// growthFactor is the size of the largest entry, relative to that of the smallest.
const growthFactor = (entryBytes + extensionBytes + (batchesKept-1)*batchBytes) / entryBytes

// needsExtension reports whether the extension of p has anything other than older batches.
func (p *entry) needsExtension() bool {
	return p.inTxn() || p.more.coordinatorEpoch != -1 || p.more.newestTimestamp != p.lastTimestamp
}

// spareBytes returns how much memory trim would free.
func (p *entry) spareBytes() int64 {
	switch {
	case p.more == nil:
		return 0
	case p.needsExtension():
		return batchBytes * int64(cap(p.more.older))
	}
	return p.bytes() - entryBytes
}

// trim drops all batches but the newest. p must have an extension.
func (p *entry) trim() {
	if p.count > 1 {
		p.count = 1
		p.flags |= incomplete
	}
	p.more.older = nil
	if !p.needsExtension() {
		p.more = nil
	}
}

// trim frees at least the given bytes if it can, by trimming whole classes from the oldest on. It reports whether there
// was anything to trim, which outdates the survey.
func (v *survey) trim(bytes int64) bool {
	last := ageClasses
	for c := ageClasses - 1; c >= 0 && bytes > 0; c-- {
		if v.spare[c] > 0 {
			last = c
			bytes -= v.spare[c]
		}
	}
	if last == ageClasses {
		return false
	}
	visit(v.holders, func(s *State) {
		class := s.classifier(v.nowMs)
		for _, p := range s.producers {
			if spare := p.spareBytes(); spare > 0 && class(p) >= last {
				p.trim()
				s.entryBytes -= spare
			}
		}
		s.expiredAtBytes = min(s.expiredAtBytes, s.entryBytes)
		if invariant.Enabled() {
			invariant.Assert(s.checkBytes())
		}
	})
	return true
}

// leastAfterTrim returns the least that could remain of the used bytes if all entries were trimmed. The logs that were
// busy may have only entries of the largest size.
func (v *survey) leastAfterTrim(used int64) int64 {
	ofBusy := max(used-v.total, 0)
	used -= ofBusy - ofBusy/growthFactor
	for _, spare := range v.spare {
		used -= spare
	}
	return used
}
