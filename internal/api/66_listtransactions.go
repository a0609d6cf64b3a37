package api

import (
	"context"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// listTransactions lists the transactions that this broker coordinates and that match all filters.
func (s *Server) listTransactions(ctx context.Context, r *Request, req *kmsg.ListTransactionsRequest) (*kmsg.ListTransactionsResponse, error) {
	resp := kmsg.NewPtrListTransactionsResponse()
	matches, err := wholeMatch(textOf(req.TransactionalIDPattern))
	if err != nil {
		resp.ErrorCode = kerr.InvalidRegularExpression.Code
		return resp, nil
	}
	states := map[txn.State]bool{}
	for _, name := range req.StateFilters {
		if state, err := kmsg.ParseTransactionState(name); err == nil && state.String() == name {
			states[state] = true
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	slices.Sort(req.ProducerIDFilters)
	nowMs := s.Now().UnixMilli()
	wanted := func(x *txn.Transaction) bool {
		_, named := slices.BinarySearch(req.ProducerIDFilters, x.Producer.ID)
		return (named || len(req.ProducerIDFilters) == 0) && (states[x.State] || len(req.StateFilters) == 0) &&
			(req.DurationFilterMillis < 0 || nowMs-x.StartMs > req.DurationFilterMillis)
	}
	list, err := gatherAll(ctx, r, s.transactionListers, func() ([]txn.Transaction, error) { return s.Transactions.List(ctx, wanted) })
	resp.ErrorCode = errcode.Of(err)
	for _, x := range list {
		if matches(x.ID) {
			resp.TransactionStates = append(resp.TransactionStates,
				kmsg.ListTransactionsResponseTransactionState{TransactionalID: x.ID, ProducerID: x.Producer.ID, TransactionState: x.State.String()})
		}
	}
	return resp, nil
}

// wholeMatch returns a function that reports whether a whole string matches an RE2 pattern. The empty pattern matches
// everything.
func wholeMatch(pattern string) (func(string) bool, error) {
	if pattern == "" {
		return func(string) bool { return true }, nil
	}
	if err := consumer.CheckPattern(pattern); err != nil { // a short pattern can compile to a program of any size
		return nil, err
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	re.Longest()
	return func(text string) bool { return slices.Equal(re.FindStringIndex(text), []int{0, len(text)}) }, nil
}
