package liveness

import (
	"cmp"
	"encoding/binary"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/human/listsort"
)

// contactsMax limits the brokers that one broker keeps track of and reports.
const contactsMax = 4096

// A Contact says how long ago one broker last heard from another.
type Contact struct {
	Broker int32
	Age    time.Duration
}

// Contacts records when this broker last heard from other brokers. The zero value is empty, and a nil *Contacts records
// nothing. Its methods may be called concurrently.
type Contacts struct {
	mu   sync.Mutex
	last map[int32]time.Time
}

// Heard records that a request or a response has just arrived from a broker.
func (c *Contacts) Heard(broker int32) {
	if c == nil {
		return
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil {
		c.last = map[int32]time.Time{}
	}
	if len(c.last) < contactsMax {
		c.last[broker] = now
	}
}

// Recent returns the contacts within SilenceLimit, sorted by broker, and forgets the older ones.
func (c *Contacts) Recent() (list []Contact) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for broker, at := range c.last {
		if age := now.Sub(at); age < SilenceLimit {
			list = append(list, Contact{broker, age})
		} else {
			delete(c.last, broker)
		}
	}
	listsort.SortFunc(list, func(a, b Contact) int { return cmp.Compare(a.Broker, b.Broker) })
	return list
}

// contactSize is the size of an encoded Contact: the broker ID and the age in milliseconds, as big-endian integers of 32 bits.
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
		list = append(list, Contact{int32(binary.BigEndian.Uint32(b)), time.Duration(binary.BigEndian.Uint32(b[4:])) * time.Millisecond})
	}
	return list
}
