package liveness

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// contactsMax limits the brokers that one broker keeps track of and reports.
const contactsMax = 4096

// Lost is the Age of a contact whose connection has failed or closed since. A controller that does not know this value
// takes it for a very old contact.
const Lost = math.MaxInt32 * time.Millisecond

// lostMemory is how long a lost contact is reported. It covers the election of a controller.
const lostMemory = time.Minute

// A Contact says how long ago one broker last heard from another.
type Contact struct {
	Broker int32
	Age    time.Duration
}

// Contacts records when this broker last heard from other brokers. The zero value is empty, and a nil *Contacts records
// nothing. Its methods may be called concurrently.
type Contacts struct {
	last    sync.Map // from broker ID to *event; changed under mu
	watched sync.Map // the contexts of the open connections of HeardOn

	mu      sync.Mutex
	count   int // of last
	changed chan<- struct{}
}

// An event is the last sign of another broker: a message from it, or the loss of a connection.
type event struct {
	first time.Time
	lost  bool
	later atomic.Int64 // the time from first to the latest message; every replica fetch stores it, without the lock
}

func (e *event) age(now time.Time) time.Duration {
	return max(now.Sub(e.first)-time.Duration(e.later.Load()), 0)
}

// isLive reports whether the event is a message that is far from being forgotten. e may be nil.
func (e *event) isLive(now time.Time) bool {
	return e != nil && !e.lost && e.age(now) < SilenceLimit/2
}

func (c *Contacts) find(broker int32) *event {
	found, _ := c.last.Load(broker)
	e, _ := found.(*event)
	return e
}

// Notify has a channel of capacity 1 signaled whenever a contact is lost or regained.
func (c *Contacts) Notify(changed chan<- struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed = changed
}

// Heard records that a request or a response has just arrived from a broker.
func (c *Contacts) Heard(broker int32) { c.record(broker, false) }

// Lose records that a connection to or from a broker has failed or closed.
func (c *Contacts) Lose(broker int32) { c.record(broker, true) }

// HeardOn is like Heard, and also calls Lose when the context of the request's connection ends.
func (c *Contacts) HeardOn(connection context.Context, broker int32) {
	if c == nil {
		return
	}
	c.Heard(broker)
	_, known := c.watched.LoadOrStore(connection, nil)
	if known {
		return
	}
	context.AfterFunc(connection, func() {
		c.Lose(broker)
		c.watched.Delete(connection)
	})
}

func (c *Contacts) record(broker int32, lost bool) {
	if c == nil {
		return
	}
	now := time.Now()
	// Every replica fetch gets here, so a live contact is renewed without the lock. An older entry needs the lock,
	// because Recent may be removing it.
	if e := c.find(broker); !lost && e.isLive(now) {
		e.later.Store(int64(now.Sub(e.first)))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.find(broker)
	if before == nil {
		if c.count >= contactsMax {
			return
		}
		c.count++
	}
	c.last.Store(broker, &event{first: now, lost: lost})
	if wasLost := before != nil && before.lost; wasLost != lost {
		signal(c.changed)
	}
}

// IsSilent reports whether this broker has neither heard from another one lately nor lost a connection to it. A broker
// that has just crashed is not silent, even if the loss of its connections has not been noticed yet.
func (c *Contacts) IsSilent(broker int32) bool {
	return !slices.ContainsFunc(c.Recent(), func(k Contact) bool {
		return k.Broker == broker && (k.Age == Lost || k.Age < SilenceLimit/2)
	})
}

// Recent returns the contacts within SilenceLimit and the lost ones, sorted by broker, and forgets the older ones.
func (c *Contacts) Recent() (list []Contact) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for key, value := range c.last.Range {
		broker := key.(int32)
		e := value.(*event)
		switch age := e.age(now); {
		case e.lost && age < lostMemory:
			list = append(list, Contact{broker, Lost})
		case age < SilenceLimit:
			list = append(list, Contact{broker, age})
		default:
			c.last.Delete(broker)
			c.count--
		}
	}
	slices.SortFunc(list, func(a, b Contact) int { return cmp.Compare(a.Broker, b.Broker) })
	return list
}

// contactSize is the size of an encoded Contact: the broker ID and the age in milliseconds, as big-endian integers of
// 32 bits.
const contactSize = 8

// EncodeContacts returns the form in which a heartbeat carries contacts.
func EncodeContacts(list []Contact) []byte {
	b := make([]byte, 0, contactSize*len(list))
	for _, c := range list {
		b = binary.BigEndian.AppendUint32(b, uint32(c.Broker))
		b = binary.BigEndian.AppendUint32(b, uint32(c.Age.Milliseconds()))
	}
	return b
}

// DecodeContacts is the inverse of EncodeContacts. Contacts are only advice, so it ignores an incomplete or excess one.
func DecodeContacts(b []byte) (list []Contact) {
	for ; len(b) >= contactSize && len(list) < contactsMax; b = b[contactSize:] {
		list = append(list, Contact{
			int32(binary.BigEndian.Uint32(b)),
			time.Duration(binary.BigEndian.Uint32(b[4:])) * time.Millisecond,
		})
	}
	return list
}
