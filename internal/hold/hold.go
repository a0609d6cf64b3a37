package hold

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A Hold is an open loss.
type Hold struct {
	ID        string       `json:"id"`
	Code      problem.Code `json:"code"`
	Nodes     []int32      `json:"nodes"` // that report it
	Topic     string       `json:"topic,omitempty"`
	Partition *int32       `json:"partition,omitempty"`

	Cause  string `json:"cause"`
	Blocks string `json:"blocks,omitempty"`
	Cost   string `json:"cost,omitempty"`   // of accepting it
	Remedy string `json:"remedy,omitempty"` // set instead of Cost if it cannot be accepted

	// Accept gives the data up. It is nil if there is a Remedy, and outside the broker that has found the hold.
	Accept func(context.Context) error `json:"-"`
}

// New returns a hold whose ID follows from what identifies the loss. Brokers that see the same loss thus report one hold, and the
// acceptance of a loss does not cover a larger one.
func New(code problem.Code, cause string, identity ...any) Hold {
	sum := sha256.Sum256(fmt.Appendln([]byte(code), identity...))
	return Hold{ID: hex.EncodeToString(sum[:6]), Code: code, Cause: cause}
}

// Scope names what the hold concerns.
func (h Hold) Scope() string {
	if h.Partition != nil {
		return fmt.Sprintf("%s-%d", h.Topic, *h.Partition)
	}
	return cmp.Or(h.Topic, "cluster")
}

// Details returns a line for what the hold blocks, and one for its cost or its remedy.
func (h Hold) Details() []string {
	blocks := "blocks: " + cmp.Or(h.Blocks, "nothing")
	if h.Remedy != "" {
		return []string{blocks, "cannot be accepted: " + h.Remedy}
	}
	return []string{blocks, "if accepted: " + h.Cost}
}

// A Request lists the holds of one broker, or accepts those with the given IDs.
type Request struct {
	Accept []string `json:"accept,omitempty"`
}

// A Response has the list, or the reason for each hold that could not be accepted. A hold that has ended is no failure.
type Response struct {
	Holds  []Hold            `json:"holds,omitempty"`
	Failed map[string]string `json:"failed,omitempty"` // by ID
}

// Serve answers a request from a broker's holds. It logs each acceptance.
func Serve(ctx context.Context, r Request, holds []Hold, logger *slog.Logger) Response {
	if len(r.Accept) == 0 {
		return Response{Holds: holds}
	}
	wanted, failed := slices.Sorted(slices.Values(r.Accept)), map[string]string{}
	for _, h := range holds {
		if _, found := slices.BinarySearch(wanted, h.ID); !found {
			continue
		}
		if h.Accept == nil {
			failed[h.ID] = h.Remedy
		} else if err := h.Accept(ctx); err != nil {
			failed[h.ID] = err.Error()
		} else {
			logger.Warn("an operator has accepted a loss", "hold", h.ID, "code", h.Code, "cause", h.Cause, "cost", h.Cost)
		}
	}
	return Response{Failed: failed}
}
