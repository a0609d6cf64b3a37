// Package random provides a broker's randomness as named byte streams. Each component reads its own stream, so its
// values do not depend on what other components have read. With a seed, a broker therefore gets the same values in
// every run, regardless of goroutine scheduling.
//
// Broker code must not use the process-wide random sources directly. internal/testkit/archtest lists the exceptions.
package random

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"io"
	chacha "math/rand/v2"
	"sync"
)

// Host returns the operating system's random source for any stream name.
func Host(string) io.Reader { return rand.Reader }

// Fill fills p from source. It panics if the source fails.
func Fill(source io.Reader, p []byte) {
	if _, err := io.ReadFull(source, p); err != nil {
		panic("BUG: random source failed: " + err.Error())
	}
}

// Uint64 reads a number from source. It panics if the source fails.
func Uint64(source io.Reader) uint64 {
	var b [8]byte
	Fill(source, b[:])
	return binary.BigEndian.Uint64(b[:])
}

// A Seeded provides streams that depend only on its seed and their names. Use it only in tests: the streams are
// unpredictable from their output, but the seed reveals all of them. It is safe for concurrent use.
type Seeded struct {
	seed uint64

	mu struct {
		sync.Mutex
		streams map[string]*stream
	}
}

// NewSeeded returns a Seeded whose streams are all at their start.
func NewSeeded(seed uint64) *Seeded {
	s := &Seeded{seed: seed}
	s.mu.streams = map[string]*stream{}
	return s
}

// Stream returns the stream with the given name. Repeated calls return the same stream at its current position, so a
// component that restarts does not get the same bytes twice.
func (s *Seeded) Stream(name string) io.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.mu.streams[name]
	if found == nil {
		found = &stream{bytes: chacha.NewChaCha8(s.key(name))}
		s.mu.streams[name] = found
	}
	return found
}

func (s *Seeded) key(name string) [32]byte {
	return sha256.Sum256(append(binary.BigEndian.AppendUint64(nil, s.seed), name...))
}

// A stream is a random source that is safe for concurrent use.
type stream struct {
	mu    sync.Mutex
	bytes *chacha.ChaCha8
}

// Read implements io.Reader. It never fails.
func (s *stream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes.Read(p)
}
