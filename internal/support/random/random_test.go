package random

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// A stream's bytes depend on the seed and its name, but not on other streams.
func TestStreams(t *testing.T) {
	s, other := NewSeeded(7), NewSeeded(8)
	first := Uint64(s.Stream("a"))
	if got := Uint64(s.Stream("a")); got == first {
		t.Error("a second call of Stream restarted the stream")
	}
	again := NewSeeded(7)
	b := Uint64(again.Stream("b"))
	if got := Uint64(again.Stream("a")); got != first {
		t.Errorf("got %x after reading another stream, want %x", got, first)
	}
	if b == first || Uint64(other.Stream("a")) == first {
		t.Error("two names, or two seeds, have the same stream")
	}
}

// Fill fills the whole buffer even from short reads, and panics if the source fails.
func TestFill(t *testing.T) {
	whole, pieces := make([]byte, 100), make([]byte, 100)
	Fill(NewSeeded(1).Stream("a"), whole)
	Fill(iotest.OneByteReader(NewSeeded(1).Stream("a")), pieces)
	if string(whole) != string(pieces) {
		t.Error("reading a stream byte by byte yields different bytes")
	}
	if one, other := Uint64(Host("a")), Uint64(Host("a")); one == other {
		t.Error("the host's randomness repeats")
	}
	defer func() {
		if recover() == nil {
			t.Error("Fill did not panic on a failing source")
		}
	}()
	Fill(io.MultiReader(strings.NewReader("short"), iotest.ErrReader(errors.New("gone"))), whole)
}
