package api

import (
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

const (
	// listingLifetime is how long the cache keeps listings. They refer to an image, which would otherwise stay in memory
	// long after the last request for all topics.
	listingLifetime = time.Minute
	// listingsShare is the fraction of gregor.request.max.memory.bytes that the listings may use.
	listingsShare = 16
)

// A listingCache keeps the encoded topics for Metadata requests that ask for all of them, so that such a request only
// copies bytes. It is never invalidated: each request compares the listing with the current image.
type listingCache struct {
	// mu is held while a listing is encoded, so that concurrent requests share that work.
	mu       sync.Mutex
	listings map[listingKey]*topicListing // nil while no expiry is scheduled
}

// A listingKey has the properties of a request that the encoding of a topic depends on.
type listingKey struct {
	listener string
	version  int16
}

// A topicListing holds all topics of an image, encoded in the order of their names and without authorized operations.
// It is immutable.
type topicListing struct {
	img     *metadata.Image
	brokers []*metadata.Broker // of img; leaders and offline replicas depend on them
	topics  []listedTopic
	encoded []byte
	failed  partitionErrors // of all topics
}

// A listedTopic locates a topic in topicListing.encoded.
type listedTopic struct {
	topic      *metadata.Topic
	start, end int
	failed     partitionErrors
}

// listedTopicBytes is the size of a listedTopic.
const listedTopicBytes = 40

func (l *topicListing) memory() int64 { return int64(cap(l.encoded) + listedTopicBytes*cap(l.topics)) }

// current returns the listing of the node's current image for m's listener and version, and sets m.img to that image.
func (c *listingCache) current(m *metadataBuilder) *topicListing {
	c.mu.Lock()
	defer c.mu.Unlock()
	m.img = m.server.Metadata()
	key := listingKey{m.listener, min(m.version, 10)} // later versions encode an existing topic in the same way
	l := c.listings[key]
	if l == nil || l.img != m.img {
		l = m.listTopics(l)
		c.storeLocked(key, l, m.server.requestMemoryMax.Load()/listingsShare)
	}
	return l
}

// storeLocked adds a listing unless it exceeds limit, and evicts the others that no longer fit.
func (c *listingCache) storeLocked(key listingKey, l *topicListing, limit int64) {
	delete(c.listings, key)
	if limit -= l.memory(); limit < 0 {
		return
	}
	for other, kept := range c.listings {
		if kept.memory() > limit {
			delete(c.listings, other)
		} else {
			limit -= kept.memory()
		}
	}
	if c.listings == nil {
		c.listings = map[listingKey]*topicListing{}
		time.AfterFunc(listingLifetime, c.clear)
	}
	c.listings[key] = l
}

func (c *listingCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listings = nil
}

// listTopics returns the listing of m.img. It copies the topics that are unchanged from previous, which may be nil.
func (m *metadataBuilder) listTopics(previous *topicListing) *topicListing {
	l := &topicListing{img: m.img, brokers: m.img.Brokers(), topics: make([]listedTopic, 0, m.img.NumTopics())}
	var reusable []listedTopic
	if previous != nil {
		l.encoded = make([]byte, 0, len(previous.encoded)+len(previous.encoded)/16)
		if slices.Equal(previous.brokers, l.brokers) {
			reusable = previous.topics
		}
	}
	for _, name := range m.img.TopicNames() {
		t := listedTopic{topic: m.img.Topic(name), start: len(l.encoded)}
		for len(reusable) > 0 && reusable[0].topic != t.topic && reusable[0].topic.Name <= name {
			reusable = reusable[1:]
		}
		if len(reusable) > 0 && reusable[0].topic == t.topic { // an image never modifies a topic that it shares
			same := &reusable[0]
			l.encoded, t.failed, reusable = append(l.encoded, previous.encoded[same.start:same.end]...), same.failed, reusable[1:]
		} else {
			described := describeTopic(t.topic, operationsUnknown)
			l.encoded = m.appendTopic(l.encoded, &described, &t.failed)
		}
		t.end = len(l.encoded)
		l.topics = append(l.topics, t)
		l.failed.addAll(t.failed)
	}
	return l
}

// visibleTopics is the part of a listing that a caller may see.
type visibleTopics struct {
	listing     *topicListing
	hidden      []bool // by index in listing.topics; nil if there are none
	count, size int
}

// allTopics returns the current topics that the caller may describe.
func (m *metadataBuilder) allTopics() visibleTopics {
	l := m.server.listings.current(m)
	v := visibleTopics{listing: l, count: len(l.topics), size: len(l.encoded)}
	if m.server.Authorizer == nil {
		return v
	}
	for i := range l.topics {
		if t := &l.topics[i]; !m.server.canSeeTopic(m.r, t.topic.Name) {
			if v.hidden == nil {
				v.hidden = make([]bool, len(l.topics))
			}
			v.hidden[i], v.count, v.size = true, v.count-1, v.size-(t.end-t.start)
		}
	}
	return v
}

// all yields the visible topics.
func (v *visibleTopics) all(yield func(*listedTopic) bool) {
	for i := range v.listing.topics {
		if (v.hidden == nil || !v.hidden[i]) && !yield(&v.listing.topics[i]) {
			return
		}
	}
}

// appendVisible appends the visible topics, and adds the errors of their partitions to failed.
func (m *metadataBuilder) appendVisible(b []byte, v *visibleTopics, failed *partitionErrors) []byte {
	if v.hidden == nil && !m.withOperations {
		failed.addAll(v.listing.failed)
		return append(b, v.listing.encoded...)
	}
	for t := range v.all {
		failed.addAll(t.failed)
		b = append(b, v.listing.encoded[t.start:t.end]...)
		if m.withOperations {
			m.setOperations(b, m.operations(t.topic.Name))
		}
	}
	return b
}
