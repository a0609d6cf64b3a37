package console

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"
)

// Limits on the previews that one session can still confirm. The newest preview is kept whatever its size.
const (
	storedPreviewsMax   = 32
	storedPreviewsBytes = 4 << 20
	storedPreviewAge    = 30 * time.Minute
)

// A storedPreview is a preview that the user has seen. A digest that is no longer stored applies nothing, so dropping a
// preview can never repeat its change.
type storedPreview struct {
	digest, nonce string
	url           string
	input         changeInput
	pinned        any
	summary       *changePlan // only the resource and the changes, for audit lines
	created       time.Time
	size          int

	turn    chan struct{} // has an element while a request confirms the preview
	attempt *changeAttempt
}

// A changeAttempt is the outcome of applying a plan. A failed attempt is not repeated either, because it may have had an effect.
type changeAttempt struct {
	plan   *changePlan
	result changeResult
	err    error
}

// storedPreviews holds the previews of a session.
type storedPreviews struct {
	mu struct {
		sync.Mutex
		list []*storedPreview // the oldest first
	}
}

// add stores a preview, and returns its digest.
func (s *storedPreviews) add(url string, in changeInput, plan *changePlan) string {
	p := &storedPreview{nonce: rand.Text(), url: url, input: in, pinned: plan.pinned, created: time.Now(), turn: make(chan struct{}, 1)}
	p.digest, p.summary = plan.digest(p.nonce), &changePlan{Resource: plan.Resource, Changes: plan.Changes}
	p.size = len(url) + in.size() + 512*len(plan.Changes)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.list = append(s.mu.list, p)
	first, size := len(s.mu.list)-1, p.size
	for ; first > 0 && len(s.mu.list)-first < storedPreviewsMax; first-- {
		older := s.mu.list[first-1]
		if size += older.size; size > storedPreviewsBytes {
			break
		}
	}
	s.mu.list = slices.Delete(s.mu.list, 0, first)
	return p.digest
}

// find returns the preview with a digest that was shown at a URL, or nil. An expired one stays, so that its input is not lost.
func (s *storedPreviews) find(digest, url string) *storedPreview {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.mu.list {
		if p.digest == digest && p.url == url {
			return p
		}
	}
	return nil
}

func (p *storedPreview) expired() bool { return time.Since(p.created) > storedPreviewAge }
