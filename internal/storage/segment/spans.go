package segment

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A boundary is a position at which a verification can begin, and the smallest offset that the batch there may have.
type boundary struct{ position, offset int64 }

// A span is a verified part of a .log file. Each of its bytes belongs to a valid batch or to a quarantined range.
type span struct{ from, to boundary }

func (sp span) size() int64 { return sp.to.position - sp.from.position }

// covers reports whether the span includes the part of the scope that a read of size bytes from batch fr returns.
func (sp span) covers(g *verifyScope, fr frame, size int) bool {
	coversStart := fr.position >= sp.from.position
	coversEnd := sp.to.position >= g.end || sp.to.position-fr.position >= int64(max(size, fr.size))
	return coversStart && coversEnd
}

// spansMax limits the spans of one segment. Forgetting a span only causes its bytes to be verified again.
const spansMax = 16

// A verifyProgress lists spans that neither overlap nor touch. All other bytes in the verifyScope count as unverified.
// It is immutable.
type verifyProgress struct{ verified []span }

// find returns the span that contains offset or ends at it. A span at the end of the scope also counts for all later
// offsets.
func (p *verifyProgress) find(g *verifyScope, offset int64) (span, bool) {
	for _, sp := range p.verified {
		if sp.from.offset <= offset && (offset <= sp.to.offset || sp.to.position >= g.end) {
			return sp, true
		}
	}
	return span{}, false
}

// with returns the progress after added was verified, or nil if that completes the first end bytes. At the limit it
// forgets the smallest other span.
func (p *verifyProgress) with(added span, end int64) *verifyProgress {
	if p == nil || added.size() == 0 && end > 0 {
		return p
	}
	var others []span
	for _, sp := range p.verified {
		if sp.to.position < added.from.position || sp.from.position > added.to.position {
			others = append(others, sp)
			continue
		}
		if sp.from.position < added.from.position {
			added.from = sp.from
		}
		if sp.to.position > added.to.position {
			added.to = sp.to
		}
	}
	if added.from.position == 0 && added.to.position >= end {
		return nil
	}
	if len(others) >= spansMax {
		smallest := slices.MinFunc(others, func(a, b span) int { return cmp.Compare(a.size(), b.size()) })
		others = slices.DeleteFunc(others, func(sp span) bool { return sp == smallest })
	}
	if invariant.Enabled() {
		invariant.Assert(added.checkApartFrom(others))
	}
	return &verifyProgress{append(others, added)}
}

// checkApartFrom checks that sp neither overlaps nor touches another span. Such spans would never be merged, so the
// segment would never count as verified.
func (sp span) checkApartFrom(others []span) error {
	for _, other := range others {
		if other.to.position >= sp.from.position && other.from.position <= sp.to.position {
			return fmt.Errorf("verified span %+v touches %+v", sp, other)
		}
	}
	return nil
}
