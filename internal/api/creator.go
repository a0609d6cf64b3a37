package api

import "github.com/gregor-kafka/gregor/internal/support/statebudget"

// creatorOf returns the client that health names if the state that r creates fills the memory.
func creatorOf(r *Request) statebudget.Creator {
	return statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID}
}
