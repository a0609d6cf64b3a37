package api

import "context"

// A groupDescriber reads the descriptions D of consumer, share or streams groups.
type groupDescriber[D any] struct {
	checkEnabled func() error
	read         func(ctx context.Context, id string) D
	entries      func(D) int   // estimates the size, for gather
	checkTopics  func(D) error // fails if the description names a topic that the caller may not describe
	failed       func(error) D
}

// describe returns what the caller may see of a group. An error fails the whole request.
func (g groupDescriber[D]) describe(ctx context.Context, r *Request, id string) (D, error) {
	if err := g.checkEnabled(); err != nil {
		return g.failed(err), nil
	}
	d, err := gather(r, func() (D, error) { return g.read(ctx, id), nil }, g.entries)
	if err != nil {
		return d, err
	}
	if err := g.checkTopics(d); err != nil {
		return g.failed(err), nil
	}
	return d, nil
}
