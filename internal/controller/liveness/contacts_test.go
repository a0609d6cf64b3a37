package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestContacts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c Contacts
		c.Heard(9)
		time.Sleep(2 * time.Second)
		c.Heard(5)
		time.Sleep(time.Second)
		c.Heard(2)
		want := []Contact{{2, 0}, {5, time.Second}}
		if got := DecodeContacts(append(EncodeContacts(c.Recent()), 1, 2, 3)); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		for id := range int32(2 * contactsMax) {
			c.Heard(id)
		}
		if recorded, decoded := len(c.Recent()), len(DecodeContacts(make([]byte, 1<<20))); recorded != contactsMax || decoded != contactsMax {
			t.Errorf("%d contacts are recorded and %d decoded, want %d", recorded, decoded, contactsMax)
		}
	})
}
