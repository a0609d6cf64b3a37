package storetest

import (
	"errors"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestStore(t *testing.T) { TestContract(t, New()) }

func TestFaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, began := New(), time.Now()
		read := func(want string, wantErr error) {
			t.Helper()
			if got, err := Read(t.Context(), s, "a", 0, -1); got != want || !errors.Is(err, wantErr) {
				t.Errorf("got %q, %v, want %q, %v", got, err, want, wantErr)
			}
		}
		s.SetFault(Fault{Err: ErrDown, AfterEffect: true})
		if err := Write(t.Context(), s, "a", "0123"); !errors.Is(err, ErrDown) {
			t.Errorf("got %v", err)
		}
		read("01", ErrDown)
		s.Down()
		read("", ErrDown)
		s.Throttle(1)
		read("0123", nil)
		read("", ErrThrottled)
		s.Slow(time.Second)
		read("0123", nil)
		s.Hang()
		time.AfterFunc(time.Minute, s.Heal)
		s.Corrupt("a", 0)
		read("1123", nil)
		if took, c := time.Since(began), s.Counts(); took != 61*time.Second || c != (Counts{Puts: 1, Gets: 6, BytesPut: 4, BytesGot: 14}) {
			t.Errorf("got %v and %+v", took, c)
		}
	})
}
