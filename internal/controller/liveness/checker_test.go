package liveness

import (
	"context"
	"io"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestChecker(t *testing.T) {
	for name, test := range map[string]struct {
		pings     []error
		unreached bool
	}{
		"responds":               {[]error{nil}, false},
		"closes one connection":  {[]error{syscall.ECONNRESET, nil}, false},
		"is behind a proxy":      {[]error{io.EOF, io.EOF}, true},
		"refuses the connection": {[]error{syscall.ECONNREFUSED, syscall.ECONNREFUSED}, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var contacts Contacts
				pings := test.pings
				c := NewChecker(func(context.Context, int32) (err error) {
					err, pings = pings[0], pings[1:]
					return err
				}, &contacts, make(chan struct{}, 1))
				c.Start(t.Context(), []Contact{{Broker: 2}})
				c.Wait()
				unreached, heard := c.Unreached(), contacts.Recent()
				if (len(unreached) == 1) != test.unreached || (len(heard) == 1) == test.unreached {
					t.Errorf("unreached: %v, heard: %v", unreached, heard)
				}
			})
		})
	}
}
