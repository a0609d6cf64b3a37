package api

import (
	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/api/usage"
)

// A connState is what the handlers remember about a connection between its requests.
type connState struct {
	prompted  *silentnode.Client // nil if the client gets no prompts
	redirects redirects
	usage     usage.Connection
}

// Closed implements wire.State.
func (c *connState) Closed() { c.usage.Close() }

// stateOf returns the state of a request's connection, and creates it on first use. The request must have a connection.
func stateOf(r *Request) *connState {
	state, ok := r.Conn.State().(*connState)
	if !ok {
		state = new(connState)
		r.Conn.SetState(state)
	}
	return state
}
