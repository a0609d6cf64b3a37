package api

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// This file estimates the memory that a request needs and reserves it before it is allocated (docs/limits.md).
//
// A request's own cost follows from its bytes and entries. It has a limit, because the client controls it. The cost of
// describing existing state, such as partitions or offsets, only makes a request wait. TestMemoryPerRequest compares
// the estimates with actual allocations.

const (
	// byteCost is the memory for each byte of a body. It covers copies of the body, and names that error messages
	// repeat.
	byteCost = 6
	// entryBytes is the memory for one array entry: its request and response structs, map entries and an error.
	entryBytes = 512
	// existingBytes is the memory for describing one existing object, such as a partition or an offset.
	existingBytes = 256
	// configsBytes is the memory for describing all configs of a topic or group, and brokerConfigsBytes for those of a
	// broker.
	configsBytes, brokerConfigsBytes = 12 << 10, 128 << 10

	// Unless gregor.request.max.memory.bytes is set, a request's own cost is at most proportionBase plus
	// proportionFactor times its size.
	proportionBase, proportionFactor = 128 << 20, 10

	// DefaultRequestMemoryMax is gregor.request.max.memory.bytes in a process without a memory limit.
	DefaultRequestMemoryMax = 1 << 30

	// responseSizeMax leaves room for the header within the 32 bits that give the size of a frame.
	responseSizeMax = 1<<31 - 1<<10

	// unscannedMax is the size up to which a body cannot cost much, so that its entries are not counted.
	unscannedMax = 256
)

// entryCost is the memory for one entry of an array. names is the length of the names that it belongs to, such as its
// group and topic, because keys, records and error messages repeat them for each entry.
func entryCost(names int) int64 { return entriesCost(wire.Count{Entries: 1, Names: int64(names)}) }

// reserveOwn adds n to the request's own cost and waits until that much memory is free. It fails immediately if the
// cost exceeds the limit.
func (s *Server) reserveOwn(r *Request, n int64) error {
	if err := s.addOwnCost(r, n); err != nil {
		return err
	}
	return r.Reserve(n)
}

func (s *Server) addOwnCost(r *Request, n int64) error {
	r.Cost += n
	most := min(s.requestMemoryMax.Load(), proportionBase+proportionFactor*int64(max(len(r.Body), r.Size)))
	if r.Cost > most && s.Config().Long("gregor.request.max.memory.bytes") > 0 {
		most = s.requestMemoryMax.Load()
	}
	if r.Cost > most {
		return &wire.LimitError{Limit: wire.LimitRequestMemory, Detail: fmt.Sprintf(
			"the request would need about %d bytes of memory, but only %d are allowed; send fewer entries in one request, or raise the limit", r.Cost, most)}
	}
	return nil
}

// reserveBody reserves the memory for decoding a body into kmsg's structs and for responding to each of its entries.
func (s *Server) reserveBody(a *api, r *Request) error {
	if len(r.Body) <= unscannedMax {
		return nil
	}
	d := wire.NewDecoder(r.Body)
	cost := entriesCost(a.schema(r.Version).Count(&d, r.Flexible())) + byteCost*int64(len(r.Body))
	if d.Bad() {
		return errMalformed
	}
	if a.route == forwarded && s.Mode.Clustered() && !s.forControllers {
		cost += byteCost * int64(r.Size) // for the envelope; otherwise only the controller would reject the request
	}
	return s.reserveOwn(r, cost)
}

// topicCost is the memory for one topic of a Produce or Fetch request, whose bytes are not copied.
func topicCost(nameLen, partitions int) int64 {
	return byteCost*int64(nameLen) + entryCost(0) + int64(partitions)*entryCost(nameLen)
}

// reserveDecoded reserves the memory that a decoded request needs beyond its entries.
func (s *Server) reserveDecoded(r *Request, req kmsg.Request) error {
	var own, existing int64
	switch req := req.(type) {
	case *kmsg.DescribeConfigsRequest:
		own, existing = describeConfigsCost(s.Metadata(), req)
	case *kmsg.CreateTopicsRequest:
		own = configsBytes / 2 * int64(min(len(req.Topics), createdTopicsMax)) // without synonyms and documentation
	case *kmsg.ConsumerGroupHeartbeatRequest:
		own = patternCost(textOf(req.SubscribedTopicRegex))
	case *kmsg.ListTransactionsRequest:
		own = patternCost(textOf(req.TransactionalIDPattern)) + compiledPatternCost(textOf(req.TransactionalIDPattern))
	case *kmsg.DescribeLogDirsRequest:
		if len(req.Topics) == 0 {
			existing = existingBytes * int64(s.Metadata().NumPartitions())
		}
	case *kmsg.ElectLeadersRequest:
		existing = existingBytes * int64(s.Metadata().NumPartitions())
	case *kmsg.ListConfigResourcesRequest, *kmsg.ListPartitionReassignmentsRequest:
		existing = existingBytes * int64(s.Metadata().NumTopics())
	case *kmsg.DescribeTopicPartitionsRequest:
		existing = existingBytes * int64(min(s.Metadata().NumPartitions(), 2*s.Config().Int("max.request.partition.size.limit")))
	case *kmsg.DescribeACLsRequest:
		existing = existingBytes * int64(s.aclsSelectedMax(describedACLs(req)))
	case *kmsg.DeleteACLsRequest:
		existing = existingBytes * int64(s.aclsSelectedMax(req.Filters...))
	case *kmsg.DescribeClientQuotasRequest:
		existing = costOfAll(s.Metadata().ClientQuotas())
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		existing = costOfAll(s.Metadata().ScramCredentials())
	case *kmsg.DescribeDelegationTokenRequest:
		existing = 2 * costOfAll(s.Metadata().DelegationTokens())
	}
	if own > 0 {
		if err := s.reserveOwn(r, own); err != nil {
			return err
		}
	}
	return r.Reserve(existing)
}

// createdTopicsMax is the most topics that the controller creates for one request.
const createdTopicsMax = 10_000

// describeConfigsCost estimates the memory for a DescribeConfigs response. Resources other than topics count as the
// request's own cost, because they have configs under any name that the client chooses.
func describeConfigsCost(img *metadata.Image, req *kmsg.DescribeConfigsRequest) (own, existing int64) {
	for i := range req.Resources {
		switch requested := &req.Resources[i]; {
		case len(requested.ConfigNames) > 0: // the names are already counted as entries
		case int8(requested.ResourceType) == metadata.ResourceBroker:
			own += brokerConfigsBytes
		case int8(requested.ResourceType) != metadata.ResourceTopic:
			own += configsBytes / 2
		case img.Topic(requested.ResourceName) != nil:
			existing += configsBytes
		}
	}
	return own, existing
}

// patternCost is the memory for parsing a regular expression. A Unicode class, or a range whose case is folded, becomes
// a list of up to a few thousand runes.
func patternCost(pattern string) int64 {
	classes := strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`)
	if strings.Contains(pattern, "(?") {
		classes += strings.Count(pattern, "[")
	}
	return 256*int64(len(pattern)) + 32<<10*int64(classes)
}

// compiledPatternCost is the memory for compiling a pattern that consumer.CheckPattern accepts.
func compiledPatternCost(pattern string) int64 {
	if strings.Contains(pattern, "{") { // counted repetitions are expanded
		return 16 << 20
	}
	return 256 * int64(len(pattern))
}

func costOfAll[T any](all iter.Seq[T]) (cost int64) {
	for range all {
		cost += existingBytes
	}
	return cost
}

// gather calls read, which loads data from a coordinator or a log, and reserves memory for describing its entries.
// Their number is not known in advance. If gather has to wait for memory, it drops the result and calls read again
// afterwards, so that waiting requests hold no memory. If the wait fails, the whole request fails.
func gather[T any](r *Request, read func() (T, error), entries func(T) int) (T, error) {
	v, err := read()
	cost := existingBytes * int64(entries(v))
	if r.TryReserve(cost) {
		return v, err
	}
	if err := r.Reserve(cost); err != nil {
		return *new(T), err
	}
	return read()
}

// listersMax is how many requests may collect a list from all shards of a coordinator at once.
const listersMax = 2

// gatherAll is gather for a list from all shards of a coordinator. Requests take turns, because each holds a partial
// list, for which nothing is reserved yet, while it waits for the next shard.
func gatherAll[T any](ctx context.Context, r *Request, turns *memlimit.Budget, read func() ([]T, error)) ([]T, error) {
	return gather(r, func() ([]T, error) {
		if err := turns.Acquire(ctx, 1); err != nil {
			return nil, err
		}
		defer turns.Release(1)
		return read()
	}, func(list []T) int { return len(list) })
}

// reserveEncoded reserves memory and buffer space for an encoded response of at most size bytes. Half of the memory
// that is already reserved counts toward that.
func (s *Server) reserveEncoded(r *Request, w *wire.Response, size int) error {
	if most := min(s.requestMemoryMax.Load(), responseSizeMax); int64(size) > most {
		return &wire.LimitError{Limit: wire.LimitRequestMemory, Detail: fmt.Sprintf(
			"the response would have about %d bytes, but only %d are allowed; request less at a time, or raise the limit", size, most)}
	}
	if err := r.Reserve(max(0, int64(size)-r.Reserved()/2)); err != nil {
		return err
	}
	w.Grow(size)
	return nil
}

// setMemory changes gregor.request.max.memory.bytes, and the memory for records that are converted for old clients. 0 selects
// DefaultRequestMemoryMax or DefaultConversionMemory.
func (s *Server) setMemory(oneRequest, conversion int64) {
	s.requestMemoryMax.Store(cmp.Or(oneRequest, DefaultRequestMemoryMax))
	s.conversions.setMemory(cmp.Or(conversion, DefaultConversionMemory))
}
