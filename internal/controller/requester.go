package controller

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
)

// A Requester is the client for which a change is made, and which the history names. It is zero for a change that a
// broker makes for itself.
type Requester struct {
	audit.Author

	SuperUser bool // super.users lists it, so the topic policy does not apply
}

type requesterKey struct{}

// WithRequester returns a context for the changes that a client has caused.
func WithRequester(ctx context.Context, r Requester) context.Context {
	return context.WithValue(ctx, requesterKey{}, r)
}

// RequesterOf returns the value of WithRequester, or the zero value.
func RequesterOf(ctx context.Context) Requester {
	r, _ := ctx.Value(requesterKey{}).(Requester)
	return r
}
