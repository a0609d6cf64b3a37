package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file limits the memory of ACLs, users, tokens, quotas and configs. Every node holds all of them, so the node with
// the least memory sets the limit. A request that makes them no larger always passes.

// The reserves beyond the limit, as parts of it. They keep a flood of one class from blocking the administrator, who may
// need a Deny, a new user or a quota to stop it.
const (
	othersReserveDivisor = 8  // shared by all classes but the largest
	ownReserveDivisor    = 64 // for each class, whatever the others take
)

// decideWithinMemory is like decide, but rejects the whole request if admitMetadata does.
func (c *Controller) decideWithinMemory[A any](ctx context.Context, validateOnly bool, d decision[A]) (A, error) {
	var growth int64
	var full error
	response, err := c.decide(ctx, validateOnly,
		func(img *metadata.Image, g decisionContext) (_ []metadata.Record, none A, _ error) {
			records, response, err := d(img, g)
			if err != nil {
				return nil, response, err
			}
			if growth, full = admitMetadata(img, records, &g.Rules); full != nil {
				return nil, none, full
			}
			return records, response, nil
		})
	client := RequesterOf(ctx) // so that health can say who fills the metadata
	by := statebudget.Creator{Principal: client.Principal, ClientID: client.ClientID}
	c.opts.Memory.Note(growth, by)
	if full != nil {
		c.opts.Memory.Warn(c.opts.Logger, fmt.Errorf("%w: %w", statebudget.ErrFull, full), by)
	}
	return response, err
}

// admitMetadata returns how many bytes records add to the Footprint, and an error if a node lacks the memory for them.
func admitMetadata(img *metadata.Image, records []metadata.Record, rules *Rules) (growth int64, _ error) {
	node, heap := smallestHeap(img, rules)
	if heap == 0 {
		return 0, nil
	}
	next, _, err := img.Apply(slices.DeleteFunc(slices.Clone(records), isAlwaysAdmitted), img.Offset, img.Epoch)
	if err != nil {
		return 0, err
	}
	before, after := img.Footprint(), next.Footprint()
	growth = after.Total() - before.Total()
	limit := statebudget.MetadataLimit(heap)
	if growth <= 0 || fitsFootprint(before, after, limit) {
		return growth, nil
	}
	return growth, reject(PolicyViolation,
		"%s would take %s of memory, but the heap limit of node %d (%s) allows %s (gregor_state_limit_bytes, kind %s); delete some, or raise that node's memory limit",
		statebudget.Metadata, human.Bytes(after.Total()), node, human.Bytes(heap), human.Bytes(limit), statebudget.Metadata.Label())
}

// isAlwaysAdmitted reports whether a record is outside the Footprint, or is one that the cluster itself needs.
func isAlwaysAdmitted(r metadata.Record) bool {
	switch r := r.(type) {
	case *metadata.ConfigRecord:
		isInternal := r.ResourceType == metadata.ResourceTopic && (topic.IsBrokerState(r.ResourceName) || r.ResourceName == topic.Schemas)
		return isInternal || r.ResourceType == metadata.ResourceBroker || r.Origin == metadata.OriginDefault
	case *metadata.AccessControlEntryRecord, *metadata.RemoveAccessControlEntryRecord,
		*metadata.UserScramCredentialRecord, *metadata.RemoveUserScramCredentialRecord,
		*metadata.DelegationTokenRecord, *metadata.RemoveDelegationTokenRecord,
		*metadata.ClientQuotaRecord:
		return false
	}
	return true
}

// fitsFootprint reports whether each class that grows stays within the limit or within a reserve.
func fitsFootprint(before, after metadata.Footprint, limit int64) bool {
	for class, bytes := range after {
		grows := bytes > before[class]
		isLargest := bytes == slices.Max(after[:])
		inLimit := after.Total() <= limit
		inSharedReserve := !isLargest && after.Total() <= limit+limit/othersReserveDivisor
		inOwnReserve := bytes <= limit/ownReserveDivisor
		if grows && !inLimit && !inSharedReserve && !inOwnReserve {
			return false
		}
	}
	return true
}

// smallestHeap returns the node with the lowest heap limit, and that limit, which is 0 if no node has one. A fenced broker
// counts, because it needs the metadata to return.
func smallestHeap(img *metadata.Image, rules *Rules) (node int32, heap int64) {
	consider := func(id int32, limit int64) {
		if limit > 0 && (heap == 0 || limit < heap) {
			node, heap = id, limit
		}
	}
	for _, b := range img.Brokers() {
		consider(b.ID, announcedHeap(b))
	}
	for _, id := range slices.Sorted(maps.Keys(img.Controllers())) {
		consider(id, controllerHeap(img.Controllers()[id]))
	}
	if rules.OwnHeap != nil {
		consider(rules.OwnHeap())
	}
	return node, heap
}
