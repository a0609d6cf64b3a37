package jsonschema

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A matcher runs the patterns of one operation. It follows all paths through a pattern at once, so that it never backtracks.
type matcher struct {
	budget   *schema.Budget
	patterns map[string]*pattern
	err      error // a pattern has exceeded a limit, so the results are void

	threads []thread // those of a lookaround follow those of the search that needs it
	active  []uint64 // a bit for each thread at the current position
	states  uint64   // of the current pattern
}

// A thread is a path through a pattern.
type thread struct {
	*state
	counts uint64 // a digit for each repetition around the state, in the base state.radix; the innermost is last
}

const (
	threadSize     = 16
	threadsPerStep = 8
	activeMax      = 1 << 27 // bits
)

// match reports whether a part of text matches, and compiles the pattern if necessary.
func (m *matcher) match(source, text string) (matches, supported bool) {
	if !m.budget.Spend(1+len(source)/(16*bytesPerStep)) || m.err != nil {
		return false, true
	}
	p := m.patterns[source]
	if p == nil {
		account := m.budget.Account
		m.budget.Spend(8 + len(source)/bytesPerStep)
		p, m.err = schema.Shared(account, schema.DigestOf("JSON pattern", source), func() (*pattern, error) {
			return compilePattern(source, schema.NewBudget(account, schema.CompileStepsMax))
		})
		if m.err != nil {
			return false, true
		}
		put(m.budget, &m.patterns, source, p)
	}
	if p.start == nil {
		return false, false
	}
	m.states = p.states
	return m.search(p.start, text, 0, p.start.kind != atStart, false), true
}

// search reports whether a path leads from start to its end. It begins at position or, with anywhere, also after it.
func (m *matcher) search(start *state, text string, position int, anywhere, backward bool) bool {
	base := len(m.threads)
	m.add(start, 0)
	for {
		found := m.expand(base, text, position)
		r, size := utf8.DecodeRuneInString(text[position:])
		if backward {
			r, size = utf8.DecodeLastRuneInString(text[:position])
			size = -size
		}
		current := m.threads[base:]
		work := threadsPerStep
		for _, t := range current {
			bit := t.counts*m.states + t.id
			m.active[bit/64] &^= 1 << (bit % 64)
			work = min(work+1+t.cost, 1<<30)
		}
		m.threads = m.threads[:base]
		if !m.budget.Spend(work/threadsPerStep) || found || size == 0 || len(current) == 0 || m.err != nil {
			return found
		}
		for _, t := range current { // add overwrites only the threads that were read
			if t.kind == character && t.class(r) {
				m.add(t.next, t.counts)
			}
		}
		if anywhere {
			m.add(start, 0)
		}
		position += size
	}
}

// expand adds the threads that follow without reading a character, and reports whether one has reached the end.
func (m *matcher) expand(base int, text string, position int) bool {
	for i := base; i < len(m.threads) && m.budget.Err() == nil; i++ {
		t, passes := m.threads[i], false
		switch t.kind {
		case accept:
			return true
		case fork:
			m.add(t.body, t.counts)
			passes = true
		case enterLoop:
			m.add(t.next, t.counts*t.next.radix)
		case loop:
			count := t.counts % t.radix
			if count >= t.least {
				m.add(t.next, t.counts/t.radix)
			}
			if count+1 < t.radix {
				m.add(t.body, t.counts+1)
			} else if t.endless {
				m.add(t.body, t.counts)
			}
		case atStart:
			passes = position == 0
		case atEnd:
			passes = position == len(text)
		case atBoundary:
			passes = (position > 0 && isWord(rune(text[position-1]))) != (position < len(text) && isWord(rune(text[position])))
		case lookahead, lookbehind:
			passes = m.search(t.body, text, position, false, t.kind == lookbehind)
		}
		if passes != t.negated {
			m.add(t.next, t.counts)
		}
	}
	return false
}

// add adds a thread unless it exists.
func (m *matcher) add(s *state, counts uint64) {
	bit := min(counts, activeMax)*m.states + s.id
	if (bit/64 >= uint64(len(m.active)) || len(m.threads) == cap(m.threads)) && !m.grow(bit) {
		return
	}
	if m.active[bit/64]&(1<<(bit%64)) == 0 {
		m.active[bit/64] |= 1 << (bit % 64)
		m.threads = append(m.threads, thread{s, counts})
	}
}

var errRepetitions = fmt.Errorf("%w: a pattern has too many nested repetitions", schema.ErrLimit)

// grow makes room for one more thread.
func (m *matcher) grow(bit uint64) bool {
	if bit >= activeMax {
		m.err = errRepetitions
		return false
	}
	words, threads := 0, 0
	if int(bit/64) >= len(m.active) {
		words = 2*int(bit/64) + 8 - len(m.active)
	}
	if len(m.threads) == cap(m.threads) {
		threads = len(m.threads) + 8
	}
	if !m.budget.Spend(words/32+threads/2) || !m.budget.Take(8*words+threadSize*threads) {
		return false
	}
	m.active, m.threads = append(m.active, make([]uint64, words)...), slices.Grow(m.threads, threads)
	return true
}
